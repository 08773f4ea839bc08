/**
 * Reads the committed state from every replica, followers included: what each would serve if it led now. A
 * replica that has missed a tombstone or a transaction marker holds valid bytes, so only this shows it.
 */
import { isDeepStrictEqual } from 'node:util'
import { AbortedTransactions } from '../../client/consumer/aborted-transactions.ts'
import { releaseAll } from '../../src/base/buffer-pool.ts'
import { Faulted, Refused } from '../../src/base/errors.ts'
import { runSteps } from '../../src/base/steps.ts'
import { clusterLogName } from '../../src/broker/partitions/internal-topics.ts'
import { MachineState } from '../../src/executor/machine-state.ts'
import type { LogView } from '../../src/log/log.ts'
import { logStartOf } from '../../src/log/state/manifest.ts'
import type { ClusterState } from '../../src/machines/cluster/state.ts'
import { baseOffset, batchSize, isControl, nextOffset } from '../../src/records/batch.ts'
import { readRecords } from '../../src/records/records.ts'
import { batchPositions } from '../../src/records/scan.ts'
import type { OpenReplica, StateChecker } from './state-checker.ts'
import { batchesOf, type Objects } from './tiering/stored-objects.ts'
import { isCompacted } from './workloads/compaction.ts'
import type { Placement } from './workloads/probes.ts'
import { textOf } from './workloads/readers.ts'

export interface ViewedRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
}

export interface ReplicaView extends Pick<Placement, 'topic' | 'topicId' | 'partition'> {
  readonly node: number
  /** The log start offset of both tiers. */
  readonly start: number
  readonly localStart: number
  /** The size of the batches that hold the records from `start` on. */
  readonly bytes: number
  readonly lastStableOffset: number
  readonly highWatermark: number
  /** What a read_committed consumer gets. Empty for the log of a state machine. */
  readonly records: readonly ViewedRecord[]
  /** Groups, transactions or the cluster, as the image and log of this replica give them; else null. */
  readonly state: unknown
}

/** Small, so that the list of aborted transactions is requested for many ranges. */
const fetchBytes = 2000

/** Resolves with the views of all replicas at the same offset, or with why there are none yet. */
export async function viewReplicas(
  checker: StateChecker,
  placement: Placement,
): Promise<ReplicaView[] | string> {
  const { topic, topicId, partition, replicas } = placement
  const views: ReplicaView[] = []
  let isLed = false
  for (const node of replicas) {
    const replica = checker.openReplica(`${topicId}-${partition}`, node)
    isLed ||= typeof replica !== 'string' && replica.member.isReady
    const view = typeof replica === 'string' ? replica : await viewOf(replica, checker.manifests.objects)
    if (typeof view === 'string') return `${topic}-${partition} on n${node} ${view}`
    views.push({ topic, topicId, partition, node, ...view })
  }
  // After a restart of all brokers, the replicas agree on a high watermark that is too low until they have a leader.
  if (!isLed) return `${topic}-${partition} has no leader`
  const ends = views.map((view) => `${view.lastStableOffset} of ${view.highWatermark}`)
  if (new Set(ends).size === 1) return views
  return `${topic}-${partition} is stable up to ${ends.map((end, i) => `${end} on n${replicas[i]}`).join(', ')}`
}

/** Resolves with the committed metadata on a broker, or with why it cannot be read now. */
export async function imageOn(checker: StateChecker, node: number): Promise<ClusterState | string> {
  const replica = checker.openReplica(clusterLogName, node)
  const view = typeof replica === 'string' ? replica : await viewOf(replica, checker.manifests.objects)
  return typeof view === 'string' ? `the metadata log on n${node} ${view}` : (view.state as ClusterState)
}

async function viewOf({ member, machine }: OpenReplica, objects: Objects) {
  const { log, highWatermark } = member
  const { start: localStart, sizeBytes, manifest } = log
  const start = logStartOf(log)
  const lastStableOffset = Math.max(start, localStart, log.producers.lastStableOffset(highWatermark))
  try {
    const content: Content = { records: [], bytes: 0 }
    for (const stored of await batchesOf(objects, manifest))
      addCommitted(content, stored.batches, new AbortedTransactions(stored.aborted), start, localStart)
    if (machine === undefined) await addLocal(content, log, Math.max(start, localStart), lastStableOffset)
    const state = machine === undefined ? null : await replay(machine, member, highWatermark)
    // Compaction may have removed a tombstone after its value was read.
    if (log.sizeBytes !== sizeBytes || log.start !== localStart) return 'changes while it is read'
    return { start, localStart, lastStableOffset, highWatermark, ...content, state }
  } catch (error) {
    if (error instanceof Refused || error instanceof Faulted) return `cannot be read: ${error.message}`
    throw error
  }
}

interface Content {
  readonly records: ViewedRecord[]
  bytes: number
}

async function addLocal(content: Content, log: LogView, start: number, boundOffset: number): Promise<void> {
  for (let from = start; from < boundOffset;) {
    const read = await log.read(from, { boundOffset, maxBytes: fetchBytes, minOne: true })
    if (read.bytes === 0) throw new Faulted('bytes', `no batch holds offset ${from}`)
    const aborted = new AbortedTransactions(await log.abortedTransactions(from, read.nextOffset))
    for (const run of read.batches) addCommitted(content, run, aborted, from, boundOffset)
    releaseAll(read.batches)
    from = read.nextOffset
  }
}

/** Adds what a read_committed consumer gets of the offsets [from, until). */
function addCommitted(
  content: Content,
  run: Buffer,
  aborted: AbortedTransactions,
  from: number,
  until: number,
): void {
  for (const at of batchPositions(run)) {
    if (nextOffset(run, at) > from && baseOffset(run, at) < until) content.bytes += batchSize(run, at)
    if (aborted.includes(run, at) || isControl(run, at)) continue
    for (const { offset, timestamp, key, value } of readRecords(run, at, { maxExpandedBytes: 1 << 20 })) {
      if (offset < from || offset >= until) continue
      content.records.push({ offset, timestamp, key: key && textOf(key), value: value && textOf(value) })
    }
  }
}

async function replay(
  machine: NonNullable<OpenReplica['machine']>,
  member: OpenReplica['member'],
  end: number,
): Promise<unknown> {
  const state = new MachineState(machine, member, undefined)
  runSteps(state.load())
  while (state.applied < end) {
    if (state.isBehindLog)
      throw new Faulted('bytes', `the log starts above offset ${state.applied} of its state`)
    await state.replay(end)
  }
  // After a restart the high watermark is low until there is a leader.
  if (state.applied > end) throw new Faulted('bytes', `its image lies above the high watermark ${end}`)
  // The image leaves out what only a leader keeps.
  return machine.image.decode(machine.image.encode(state.value as object))
}

/** Returns how the views of one partition differ. Retention may have removed more on one than on another. */
export function* differencesOf(
  views: readonly ReplicaView[],
  isByKey = isCompacted(views[0]?.topic ?? ''),
): Generator<string> {
  const [first, ...others] = views
  if (first === undefined) return
  const from = Math.max(...views.map(({ start }) => start))
  const expected = contentOf(first, from, isByKey)
  for (const other of others) {
    const where = `replicas-differ: ${first.topic}-${first.partition} on n${first.node} and n${other.node}`
    if (!isDeepStrictEqual(first.state, other.state)) yield `${where} give different states`
    const found = contentOf(other, from, isByKey)
    const name = [...expected.keys(), ...found.keys()].find((one) => expected.get(one) !== found.get(one))
    if (name !== undefined)
      yield `${where}: ${name} is ${expected.get(name) ?? 'missing'} and ${found.get(name) ?? 'missing'}`
  }
}

/** The latest value of each key for a compacted topic, and the record at each offset for all others. */
function contentOf({ records }: ReplicaView, from: number, isByKey: boolean): Map<string, string> {
  const content = new Map<string, string>()
  for (const { offset, key, value } of records) {
    if (offset < from) continue
    if (!isByKey) content.set(`offset ${offset}`, `${key}=${value}`)
    else if (value === null) content.delete(`key ${key}`)
    else content.set(`key ${key}`, value)
  }
  return content
}
