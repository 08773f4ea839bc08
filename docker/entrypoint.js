/**
 * Runs `lograft start` in this process, with the defaults of a container. They are not ENV lines, because a variable
 * would override the listeners of a --config file, and would advertise 127.0.0.1 for every broker of a cluster.
 */
const { argv, env } = process
const flags = argv.splice(2)
const valuesOf = (name) => ['LOGRAFT', 'KAFKA', 'KAFKA_CFG'].map((prefix) => env[`${prefix}_${name}`] ?? '')
const hasListeners = valuesOf('LISTENERS').some((value) => value !== '')
const hasPeers = valuesOf('CONTROLLER_QUORUM_VOTERS').some((value) => /@.*@/s.test(value))
// On a port that was asked for, the probes are served even when nothing else is.
argv.push('start', '--http-port', '8081')
if (flags.some((flag) => /^--config(=|$)/.test(flag))) argv.push('--host', '0.0.0.0')
else if (!env.LOGRAFT_LISTENERS) {
  env.LOGRAFT_LISTENERS = 'PLAINTEXT://:9092'
  // This fits `docker run -p 9092:9092`. Otherwise the broker advertises the host name of the container.
  if (flags.length === 0 && !hasListeners && !hasPeers)
    env.LOGRAFT_ADVERTISED_LISTENERS ||= 'PLAINTEXT://127.0.0.1:9092'
}
argv.push(...flags)
await import('../build/bundle/cli/lograft.js')
