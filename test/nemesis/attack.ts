/** An attack: a cluster with clients, faults one after the other, and the final checks. */

import { partitionName } from '../../client/base/partition.ts'
import { until } from '../support/until.ts'
import { NemesisCluster } from './cluster.ts'
import { pick, sleep } from './context.ts'
import { Downtime, summary } from './downtime.ts'
import { type Fault, type FaultContext, faults } from './faults.ts'
import { judge } from './final-checks.ts'
import { Leaders } from './leaders.ts'
import { defaultLoad, Load } from './load.ts'
import { Recording } from './recording.ts'
import { transfers } from './transfers.ts'

export interface AttackOptions {
  /** The faults that are chosen at random. */
  readonly faults: readonly string[]
  /** These faults in this order, instead of random ones for `minutes`. */
  readonly rounds: readonly string[] | null
  readonly minutes: number
  /** So many transfers of leadership, instead of faults. */
  readonly transfers: number
  readonly durationMs: number
  readonly brokers: number
  /** Whether a producer at full speed joins the clients. */
  readonly isFullSpeed: boolean
  readonly keepData: boolean
  readonly settings: Readonly<Record<string, string>>
  print(line: string): void
}

export interface Report {
  readonly isSound: boolean
  readonly seconds: number
  /** How often each fault happened. */
  readonly faults: Readonly<Record<string, number>>
  /** How many records the log holds at the end. */
  readonly records: number
  readonly acked: number
  readonly read: number
  /** The bytes that the producer at full speed has sent and a consumer has compared. */
  readonly floodBytes: number
  readonly anomalies: readonly string[]
  readonly violations: readonly string[]
  /** Errors that reached applications, by name. */
  readonly surfaced: Readonly<Record<string, number>>
  /** The times from the kill of a leader to the next acknowledged record. */
  readonly downtimesMs: readonly number[]
  /** The longest time without an acknowledgement around each transfer. */
  readonly transfersMs: readonly number[]
  /** How often the brokers logged each event. */
  readonly events: Readonly<Record<string, number>>
}

/**
 * The next fault must not begin before the cluster has recovered, because together they could hurt a
 * majority.
 */
const recoveryTimeoutMs = 60_000
const quietMs = 500
const printedMax = 20

export async function attack(options: AttackOptions): Promise<Report> {
  const { print, keepData, settings } = options
  const isFilled = (options.rounds ?? options.faults).includes('disk-full')
  const smallDisks = isFilled ? { smallDisks: { nodes: [2], mebibytes: 256 } } : {}
  const cluster = await new NemesisCluster({ count: options.brokers, settings, ...smallDisks }).launch()
  try {
    return await attackOn(cluster, options)
  } finally {
    if (keepData) print(`data is kept in ${cluster.directory}`)
    await cluster.close({ keepData })
  }
}

async function attackOn(cluster: NemesisCluster, options: AttackOptions): Promise<Report> {
  const recording = new Recording()
  const load = await Load.start(cluster, recording)
  if (options.isFullSpeed) await load.addFlood()
  const begun = performance.now()
  const print = (line: string): void =>
    options.print(`${((performance.now() - begun) / 1000).toFixed(1)} s  ${line}`)
  const downtime = new Downtime(recording)
  const leaders = new Leaders(cluster, defaultLoad.topic)
  const context = await faultContext(cluster, leaders, load, downtime, { ...options, print })
  const done: Record<string, number> = {}
  let transfersMs: number[] = []
  try {
    if (options.transfers > 0) {
      await progress(recording)
      transfersMs = await transfers(cluster, recording, load, leaders, options.transfers)
    }
    for (const name of names(options, begun)) {
      await progress(recording)
      await leaders.refresh()
      recording.disrupt()
      done[name] = (done[name] ?? 0) + 1
      const durationMs =
        options.rounds === null ? options.durationMs * (0.25 + Math.random() * 2.5) : options.durationMs
      if (name === 'nothing') await sleep(durationMs)
      else await (faults[name] as Fault)({ ...context, durationMs })
      await until(
        'the partitions of a lost leader acknowledge again',
        () => downtime.isOver,
        recoveryTimeoutMs,
      )
      recording.disrupt()
    }
  } catch (error) {
    recording.violate(error instanceof Error ? error.message : String(error))
  }
  for (const failure of await cluster.heal()) recording.violate(failure)
  leaders.close()
  print('all faults are over')
  const { anomalies, violations, records } = await judge(load)
  const surfaced = countBy(recording.surfaced.map(({ process, error }) => `${process}: ${error}`))
  for (const line of [
    ...violations,
    ...anomalies.map(({ kind, key, detail }) => `${kind} ${key}: ${detail}`),
  ].slice(0, printedMax))
    print(line)
  for (const [what, count] of Object.entries(surfaced))
    print(`reached an application ${count} times: ${what}`)
  if (options.transfers > 0)
    print(`transfer of leadership, without an acknowledgement: ${summary(transfersMs)}`)
  print(`kill of a leader to the next acknowledged record: ${summary(downtime.samplesMs)}`)
  return {
    isSound: anomalies.length === 0 && violations.length === 0,
    seconds: (performance.now() - begun) / 1000,
    faults: done,
    records,
    acked: recording.counts.acked,
    read: recording.counts.read,
    floodBytes: load.flood?.checkedBytes ?? 0,
    anomalies: anomalies.map(({ kind, key, detail }) => `${kind} ${key}: ${detail}`),
    violations,
    surfaced,
    downtimesMs: downtime.samplesMs,
    transfersMs,
    events: eventsOf(cluster),
  }
}

/**
 * A quarter of the rounds have no fault: a cluster that is always disturbed makes no progress, and shows
 * nothing.
 */
function* names({ rounds, faults, minutes }: AttackOptions, begun: number): Generator<string> {
  if (rounds !== null) yield* rounds
  else
    while (performance.now() - begun < minutes * 60_000) yield Math.random() < 0.25 ? 'nothing' : pick(faults)
}

async function faultContext(
  cluster: NemesisCluster,
  leaders: Leaders,
  { context }: Load,
  downtime: Downtime,
  { durationMs, print }: AttackOptions,
): Promise<FaultContext> {
  const client = cluster.client('nemesis-topic')
  const { topicId } = await client.topic(defaultLoad.topic)
  const leaderLost = (node: number): void =>
    downtime.begin(
      leaders
        .ledBy(node)
        .flatMap((index) => context.partitions[index] ?? [])
        .map(partitionName),
    )
  return { cluster, leaders, topicId, durationMs, print, leaderLost }
}

/** Waits until the cluster acknowledges records again, because a fault should hit a cluster that works. */
async function progress({ counts }: Recording): Promise<void> {
  const goal = counts.acked + 100
  await until('records are acknowledged', () => counts.acked >= goal, recoveryTimeoutMs)
  await sleep(quietMs)
}

function countBy(items: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const item of items) counts[item] = (counts[item] ?? 0) + 1
  return counts
}

function eventsOf({ nodes }: NemesisCluster): Record<string, number> {
  const events: Record<string, number> = {}
  for (const node of nodes)
    for (const [event, count] of node.counts) events[event] = (events[event] ?? 0) + count
  return events
}
