/** Consumer groups that commit offsets and read them back. */

import { partitionName, type TopicPartition } from '../../../client/base/partition.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'
import { clockSkewMs } from '../faults.ts'

const commitVersion = 7
/** The last version with a retention time. */
const retentionVersion = 4
const fetchVersion = 5

export async function commitOffsets(context: Context, group: string): Promise<void> {
  const random = context.random.fork(group)
  const client = new ClusterClient(context, group)
  const tp = pick(context.partitions, random)
  for (let offset = 1; !context.isStopping; offset += 1 + random.below(3)) {
    const retentionMs = random.chance(0.7) ? context.plan.expiry.offsetsMs : null
    await commitOnce(context, client, group, tp, { offset, retentionMs })
    if (random.chance(0.5)) await fetchCommitted(context, client, group, group, tp)
    await sleep(context, random.below(150))
  }
  client.close()
}

/** Reads all committed offsets of these groups. Resolves with a problem, or null. */
export async function readCommitted(
  context: Context,
  name: string,
  groups: readonly string[],
): Promise<string | null> {
  const client = new ClusterClient(context, name)
  for (const group of groups) {
    for (const tp of context.partitions) {
      if (!(await fetchCommitted(context, client, name, group, tp)))
        return `${group}: no OffsetFetch of ${partitionName(tp)}`
    }
  }
  client.close()
  return null
}

async function commitOnce(
  context: Context,
  client: ClusterClient,
  group: string,
  tp: TopicPartition,
  { offset, retentionMs }: { offset: number; retentionMs: number | null },
): Promise<void> {
  const coordinator = await client.coordinator(group)
  if (coordinator === null) return
  const begun = context.recorder.begin(group)
  const expiresMs = context.clock.monotonic() + (retentionMs ?? Infinity) - clockSkewMs(context.plan)
  const request = {
    groupId: group,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: retentionMs ?? -1,
    topics: [
      {
        name: tp.topic,
        partitions: [{ partitionIndex: tp.partition, committedOffset: offset, committedMetadata: null }],
      },
    ],
  }
  const answer = await coordinator.ask(
    OffsetCommit,
    request,
    retentionMs === null ? commitVersion : retentionVersion,
  )
  const row = answer?.topics[0]?.partitions[0]
  const isDone = row?.errorCode === 0
  if (!isDone) client.forget(group)
  begun.end(isDone ? 'ok' : 'info', { kind: 'commit', group, key: partitionName(tp), offset, expiresMs })
}

async function fetchCommitted(
  context: Context,
  client: ClusterClient,
  process: string,
  group: string,
  tp: TopicPartition,
): Promise<boolean> {
  const coordinator = await client.coordinator(group)
  if (coordinator === null) return false
  const begun = context.recorder.begin(process)
  const topics = [{ name: tp.topic, partitionIndexes: [tp.partition] }]
  const answer = await coordinator.ask(OffsetFetch, { groupId: group, topics }, fetchVersion)
  const row = answer?.topics[0]?.partitions[0]
  if (row === undefined || row.errorCode !== 0 || answer?.errorCode !== 0) {
    client.forget(group)
    return false
  }
  begun.end('ok', {
    kind: 'committed',
    group,
    key: partitionName(tp),
    offset: row.committedOffset,
    endedMs: context.clock.monotonic(),
  })
  return true
}
