/** Judges how the results of the benchmark `scale` grow from one size of the cluster to the next. */
import type { Results } from '../benchmark.ts'
import { valueIn } from '../results.ts'
import { servingMetric } from './phases.ts'

/** How much longer than the smallest cluster the largest may need to recover from the loss of a rack. */
const servingRatioMax = 2
/** A count that is exactly linear still varies with the moments at which timers fall due. */
const noise = 1.05
/**
 * Connections are compared with this bound instead of a smaller cluster, because their count after a power loss
 * depends on how many sockets of the dead brokers are still open.
 */
const connectionsPerPeer = 4

/** Names each count that grows faster than the number of a broker's peers, and a slow recovery from a lost rack. */
export function excessesIn(results: Results): string[] {
  return Object.entries(results).flatMap(([phase, runs]) =>
    Object.entries(runs[0]?.values ?? {}).flatMap(([metric, bySize]) => {
      const isWait = metric === servingMetric
      if (isWait && phase !== 'rack') return []
      const points = Object.keys(bySize).map((size) => ({
        size,
        peers: Number.parseInt(size, 10) - 1,
        value: valueIn(runs, metric, size)?.median ?? 0,
      }))
      if (metric.endsWith('connections'))
        return points
          .filter(({ peers, value }) => value > connectionsPerPeer * peers)
          .map(({ size }) => `${phase}: ${metric} exceed ${connectionsPerPeer} per peer with ${size}`)
      return points.flatMap((point, at) => {
        const smaller = points[isWait ? 0 : at - 1] ?? point
        const ratio = point.value / smaller.value
        if (ratio <= (isWait ? servingRatioMax : (noise * point.peers) / smaller.peers)) return []
        return `${phase}: ${metric} grows ${ratio.toFixed(2)} times from ${smaller.size} to ${point.size}`
      })
    }),
  )
}
