// Preloaded into a broker. A request for metrics and the end of a shutdown fail as they would with a bug.
process.memoryUsage.rss = process.exit = () => {
  throw new Error('planted')
}
