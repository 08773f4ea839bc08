/** The metrics of a host that runs several brokers: those of each broker with the label `broker`, and its own. */
import type { BrokerScrape } from '../../broker/status.ts'
import { counter, exposition, gauge, type Metric } from './metric.ts'

export const hostMetrics: readonly Metric<readonly BrokerScrape[]>[] = [
  gauge(
    'lograft_broker_up',
    ['broker'],
    '1 if this broker of the host runs and has reported its metrics, and else 0.',
    (brokers) => brokers.map(({ nodeId, text }) => [{ broker: nodeId }, text === null ? 0 : 1]),
  ),
  counter(
    'lograft_broker_restarts_total',
    ['broker'],
    'Restarts of this broker by its supervisor.',
    (brokers) => brokers.map(({ nodeId, restarts }) => [{ broker: nodeId }, restarts]),
  ),
]

/** Joins the expositions of the brokers. The format requires that the samples of a metric follow each other. */
export function hostExposition(brokers: readonly BrokerScrape[]): string {
  const samplesByHeader = new Map<string, string>()
  for (const { nodeId, text } of brokers) {
    for (const metric of text?.split(/^(?=# HELP )/m) ?? []) {
      const header = /^(#.*\n)*/.exec(metric)?.[0] ?? ''
      const samples = metric.slice(header.length)
      const labelled = samples.replace(/^(\w+)(\{)?/gm, (_, name: string, brace?: string) =>
        brace === undefined ? `${name}{broker="${nodeId}"}` : `${name}{broker="${nodeId}",`,
      )
      samplesByHeader.set(header, (samplesByHeader.get(header) ?? '') + labelled)
    }
  }
  return exposition(hostMetrics, brokers) + [...samplesByHeader].flat().join('')
}
