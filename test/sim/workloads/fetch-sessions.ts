/**
 * session-stale: a fetch session leaves out nothing. After an incremental fetch, its client knows offsets that are at
 * least those of a fetch without a session just before, from the same broker.
 */
import { partitionName } from '../../../client/base/partition.ts'
import { Fetch, fetchSessionEpoch } from '../../../src/protocol/apis/fetch.ts'
import type { ResponseOf } from '../../../src/protocol/notation.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'
import { consumerRack } from '../racks.ts'
import type { WireClient } from '../wire-client.ts'

type Response = ResponseOf<typeof Fetch>
type Row = Response['responses'][number]['partitions'][number]

const fetchVersion = 12

export async function checkSessions(context: Context, name: string): Promise<void> {
  const random = context.random.fork(name)
  const client = new ClusterClient(context, name)
  while (!context.isStopping) {
    await followSession(context, client.at(pick(context.plan.brokers, random)), name)
    await sleep(context, 50)
  }
  client.close()
}

/** Keeps to the end of every partition, so that most are idle, until the session is lost. */
async function followSession(context: Context, broker: WireClient, name: string): Promise<void> {
  const { recorder, partitions } = context
  const known = new Map<string, Row>()
  const positions = new Map<string, number>()
  const rackId = consumerRack(context, name)
  const fetch = (sessionId: number, sessionEpoch: number, listed: Context['partitions']) => {
    const topics = listed.map((tp) => {
      const fetchOffset = positions.get(partitionName(tp)) ?? 0
      return { topic: tp.topic, partitions: [{ partition: tp.partition, fetchOffset, partitionMaxBytes: 1 }] }
    })
    return broker.ask(
      Fetch,
      { maxWaitMs: 0, minBytes: 1, sessionId, sessionEpoch, rackId, topics },
      fetchVersion,
    )
  }
  let sessionId = 0
  let moved = partitions
  for (let epoch = 0; !context.isStopping; epoch++) {
    const before = await fetch(0, fetchSessionEpoch.none, partitions)
    const response = before && (await fetch(sessionId, epoch, moved))
    if (before === null || response?.errorCode !== 0 || response.sessionId === 0) return
    sessionId = response.sessionId
    for (const [key, row] of rowsOf(response)) known.set(key, row)
    for (const [key, { highWatermark, logStartOffset }] of rowsOf(before)) {
      const row = known.get(key)
      if (row?.errorCode !== 0 || recorder.unsynced.has(key)) continue
      // A follower that sends the consumer back to the leader reports no offsets.
      if (row.preferredReadReplica >= 0 && row.highWatermark < 0) continue
      if (row.highWatermark >= highWatermark && row.logStartOffset >= logStartOffset) continue
      recorder.violate(
        `session-stale: ${key} is ${logStartOffset}-${highWatermark}, and a session says ${row.logStartOffset}-${row.highWatermark}`,
      )
    }
    recorder.count('a session was compared')
    const endOf = (key: string): number => known.get(key)?.highWatermark ?? -1
    moved = partitions.filter((tp) => endOf(partitionName(tp)) > (positions.get(partitionName(tp)) ?? 0))
    for (const key of moved.map(partitionName)) positions.set(key, endOf(key))
    await sleep(context, 60)
  }
}

function rowsOf({ responses }: Response): (readonly [string, Row])[] {
  return responses.flatMap(({ topic, partitions }) =>
    partitions.map((row) => [partitionName({ topic, partition: row.partitionIndex }), row] as const),
  )
}
