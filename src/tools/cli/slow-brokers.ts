/** The part of `cluster status` about the latencies of the brokers, and about those that are slow or degraded. */
import type { VitalsFields } from '../../operations/vitals-fields.ts'
import { count } from './format.ts'
import { print, printTable } from './terminal.ts'

interface BrokerRow extends VitalsFields {
  readonly nodeId: number
  /** How many of its replicas are out of sync in partitions that a slow broker leads. */
  readonly behindSlowLeader: number
}

/** What fails `--check`. A busy broker has no fault, nor has one that an operator has degraded. */
export function slownessProblemsOf(brokers: readonly BrokerRow[]): string[] {
  return brokers.flatMap(({ nodeId, slowCause, degradedBy }) => {
    if (slowCause === 'frozen') return `broker ${nodeId} is frozen`
    if (degradedBy !== null && degradedBy !== 'operator')
      return `broker ${nodeId} is degraded (${degradedBy})`
    return slowCause === null || slowCause === 'load' ? [] : `broker ${nodeId} is slow (${slowCause})`
  })
}

export async function printSlowBrokers(brokers: readonly BrokerRow[]): Promise<void> {
  const lines = brokers.flatMap(({ explanation }) => explanation ?? [])
  const waiting = brokers.reduce((sum, { behindSlowLeader }) => sum + behindSlowLeader, 0)
  if (waiting > 0) lines.push(`a slow leader keeps ${count(waiting, 'replica')} on healthy brokers behind`)
  if (lines.length > 0)
    await print(['', 'SLOW OR DEGRADED (see "Slow brokers" in docs/operations.md)', ...lines])
  // Scripts parse the output for a healthy cluster, so a pipe gets the table only along with a finding.
  const isWanted = process.stdout.isTTY || lines.length > 0
  if (!isWanted || brokers.every(({ loopDelayMs }) => loopDelayMs === null)) return
  await print('')
  await printTable(
    ['LATENCY IN MS', 'EVENT LOOP', 'SYNC', 'ROUND TRIP', 'SPIKES'],
    brokers.map(({ nodeId, loopDelayMs, syncMs, roundTripMs, spikeMs }) => [
      `broker ${nodeId}`,
      ...[loopDelayMs, syncMs, roundTripMs, spikeMs].map((ms) => ms?.toFixed(1) ?? '-'),
    ]),
  )
}
