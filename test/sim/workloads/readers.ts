/** Consumers that read one partition each from the beginning, and the final reading of everything. */

import { partitionName, type TopicPartition } from '../../../client/base/partition.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import type { RequestInput } from '../../../src/protocol/notation.ts'
import { readRecords } from '../../../src/records/records.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'

const fetchVersion = 12

export async function read(context: Context, name: string): Promise<void> {
  const random = context.random.fork(name)
  const client = new ClusterClient(context, name)
  const tp = pick(context.partitions, random)
  const partitionMaxBytes = pick([1, 300, 100_000], random)
  let offset = 0
  while (!context.isStopping) {
    const limits = { maxWaitMs: random.below(3) * 50, partitionMaxBytes, isFinal: false }
    const next = await readOnce(context, client, name, tp, offset, limits)
    if (typeof next === 'number') offset = next
    await sleep(context, random.below(80))
  }
  client.close()
}

/** Reads everything from log start to high watermark. Resolves with the first error, or null. */
export async function readAll(context: Context, name: string): Promise<string | null> {
  // A response is empty if its records have not been downloaded within the wait.
  const maxWaitMs = context.plan.tiering === undefined ? 0 : 100
  for (const tp of context.partitions) {
    const client = new ClusterClient(context, name)
    context.recorder.begin(name).end('ok', { kind: 'seek', key: partitionName(tp) })
    const start = await boundOf(context, client, name, tp, 'earliest')
    if (typeof start === 'string') return `${partitionName(tp)}: ListOffsets ${start}`
    for (let offset = start; ;) {
      const limits = { maxWaitMs, partitionMaxBytes: 100_000, isFinal: true }
      const next = await readOnce(context, client, name, tp, offset, limits)
      if (typeof next === 'string') return `${partitionName(tp)}: Fetch at ${offset} ${next}`
      if (next === offset) break
      offset = next
    }
    await boundOf(context, client, name, tp, 'latest')
    client.close()
  }
  return null
}

/** Reads from the log start to at least `end`. Resolves with the first error, or null. */
export async function readBelow(
  context: Context,
  client: ClusterClient,
  name: string,
  tp: TopicPartition,
  end: number,
): Promise<string | null> {
  context.recorder.begin(name).end('ok', { kind: 'seek', key: partitionName(tp) })
  let next = await boundOf(context, client, name, tp, 'earliest')
  while (typeof next === 'number' && next < end) {
    const offset: number = next
    const limits = { maxWaitMs: 100, partitionMaxBytes: 100_000, isFinal: false }
    next = await readOnce(context, client, name, tp, offset, limits)
    if (next === offset) next = `the log ends at ${offset}, and not at ${end}`
  }
  return typeof next === 'string' ? next : null
}

/** Resolves with the next offset, or with the name of the error. */
async function readOnce(
  context: Context,
  client: ClusterClient,
  name: string,
  tp: TopicPartition,
  offset: number,
  limits: { maxWaitMs: number; partitionMaxBytes: number; isFinal: boolean },
): Promise<number | string> {
  const { recorder } = context
  const key = partitionName(tp)
  const leader = await client.leader(tp)
  if (leader === null) return 'no leader'
  const begun = recorder.begin(name)
  const request = fetchRequest(tp, offset, leader.epoch, limits)
  const answer = await leader.client.ask(Fetch, request, fetchVersion)
  const row = answer?.responses[0]?.partitions[0]
  if (row?.errorCode !== 0) client.forget(tp)
  if (row === undefined) return 'unanswered'
  if (row.errorCode !== 0) {
    recorder.count(`fetch ${errorName(row.errorCode)}`)
    if (errorName(row.errorCode) !== 'OFFSET_OUT_OF_RANGE') return errorName(row.errorCode)
    recorder.begin(name).end('ok', { kind: 'seek', key })
    const start = await boundOf(context, client, name, tp, 'earliest')
    // The reader has already read up to this offset, so that only a higher log start may put it out of range.
    if (typeof start === 'number' && start <= offset && !recorder.unsynced.has(key))
      recorder.violate(`${name}: ${offset} of ${key} was called out of range, and the log starts at ${start}`)
    return start
  }
  for (const run of row.records)
    for (const at of batchPositions(run)) context.checkServed(key, run.subarray(at))
  const records = recordsIn(row.records, offset)
  const { highWatermark, logStartOffset: logStart } = row
  const endedMs = context.clock.monotonic()
  const poll = {
    kind: 'poll',
    key,
    records,
    highWatermark,
    logStart,
    endedMs,
    isFinal: limits.isFinal,
  } as const
  // A leader that cannot commit may report an outdated high watermark. Tolerate this only if the response has records.
  // An empty response would make a client believe that it has reached the end of the log.
  const isReadOnly = recorder.readOnlyEpochs.has(`${context.quorumNames.get(key)} ${leader.epoch}`)
  begun.end('ok', isReadOnly && records.length > 0 ? { ...poll, mayBeBehind: true } : poll)
  // A response is also empty if its segment was evicted during the read, which is not the end of the log.
  const isEmpty = row.records.every((run) => run.length === 0)
  if (context.plan.tiering !== undefined && isEmpty && offset < highWatermark) return 'returned no records'
  return (records.at(-1)?.[0] ?? offset - 1) + 1
}

function fetchRequest(
  { topic, partition }: TopicPartition,
  fetchOffset: number,
  currentLeaderEpoch: number,
  { maxWaitMs, partitionMaxBytes }: { maxWaitMs: number; partitionMaxBytes: number },
): RequestInput<typeof Fetch> {
  return {
    maxWaitMs,
    minBytes: 1,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic, partitions: [{ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes }] }],
    forgottenTopicsData: [],
  } as RequestInput<typeof Fetch>
}

function recordsIn(runs: readonly Buffer[], from: number): [number, string][] {
  const records: [number, string][] = []
  for (const run of runs) {
    for (const at of batchPositions(run)) {
      for (const { offset, value } of readRecords(run, at, { maxExpandedBytes: 1 << 20 })) {
        if (offset >= from) records.push([offset, textOf(value)])
      }
    }
  }
  return records
}

/** Returns the value without its padding. */
export function textOf(value: Buffer | null): string {
  return value?.toString().replace(/\.+$/, '') ?? ''
}

export async function listOffsets(context: Context, name: string): Promise<void> {
  const random = context.random.fork(name)
  const client = new ClusterClient(context, name)
  while (!context.isStopping) {
    await boundOf(
      context,
      client,
      name,
      pick(context.partitions, random),
      pick(['earliest', 'latest'] as const, random),
    )
    await sleep(context, random.below(100))
  }
  client.close()
}

async function boundOf(
  context: Context,
  client: ClusterClient,
  name: string,
  tp: TopicPartition,
  which: 'earliest' | 'latest',
): Promise<number | string> {
  const leader = await client.leader(tp)
  if (leader === null) return 'no leader'
  const begun = context.recorder.begin(name)
  const timestamp = which === 'latest' ? -1 : -2
  const currentLeaderEpoch = leader.epoch
  const answer = await leader.client.ask(ListOffsets, {
    replicaId: -1,
    isolationLevel: 0,
    topics: [
      { name: tp.topic, partitions: [{ partitionIndex: tp.partition, currentLeaderEpoch, timestamp }] },
    ],
  })
  const row = answer?.topics[0]?.partitions[0]
  if (row?.errorCode !== 0) client.forget(tp)
  if (row === undefined) return 'unanswered'
  if (row.errorCode !== 0) return errorName(row.errorCode)
  const { offset } = row
  begun.end('ok', {
    kind: 'bound',
    key: partitionName(tp),
    which,
    offset,
    endedMs: context.clock.monotonic(),
  })
  return offset
}
