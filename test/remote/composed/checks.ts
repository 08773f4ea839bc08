/** Compares what clients get with the model. */
import { strict as assert } from 'node:assert'
import { KafkaError, NoOffset } from '../../../client/base/errors.ts'
import type { ConsumerRecord } from '../../../client/base/record.ts'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { type Archive, type Entry, intactFrom, type LogModel, mayLackObjects, recordsFrom } from './model.ts'
import type { Bucket, Site, TopicName } from './site.ts'

/** More offsets than the active segment holds. */
const activeOffsetsMax = 14

/** Checks the changes that the broker has made by itself, and returns the model with them. */
export async function observe(site: Site, topic: TopicName, bucket: Bucket): Promise<LogModel> {
  const {
    start,
    replica,
    topic: { id: topicId },
  } = await site.leaderOf(topic)
  const { manifest } = replica.log
  const before = site.logs[topic]
  assert(
    before.start <= start && start <= before.startMax,
    `wrong log start: ${start} is not within ${before.start}-${before.startMax}`,
  )
  const log = { ...before, start }
  if (!log.isTiered || mayLackObjects(log)) return { ...log, archive: null }
  if (!bucket.isHealthy) return log
  const end = uploadedEnd(manifest)
  assert(recordsFrom(log, end).length < activeOffsetsMax, `uploads have stalled at ${end}`)
  assert(start >= (log.snapshot?.offset ?? 0), 'the log start has not followed the snapshot')
  const { ownedEpoch: history } = manifest
  const archive = { topic, clusterId: site.clusterId, topicId, history, end, log }
  return { ...log, archive: end > 0 ? archive : null }
}

export async function checkRecords(site: Site, topic: TopicName, bucket: Bucket): Promise<void> {
  const log = site.logs[topic]
  const { localStart } = await site.leaderOf(topic)
  // Consumers of uploaded records wait for an absent store.
  const certain = Math.min(bucket.isAbsent ? Infinity : intactFrom(log), Math.max(localStart, log.start))
  for (const from of new Set(bucket.isAbsent ? [certain] : [log.start, certain])) {
    const assignments = [{ topic, partition: 0, from }]
    const consumer = site.client.consumer({
      assignments,
      stopAtEnd: true,
      isolation: 'read_committed',
      offsetReset: 'none',
    })
    await checkRead(consumer, recordsFrom(log, from), from < certain)
  }
}

/** A snapshot consumer gets the newest snapshot and all records after it, or an error. */
export async function checkState(site: Site): Promise<void> {
  const log = site.logs.state
  const { snapshot } = log
  if (snapshot === null) return
  const restored: Entry[] = []
  const restore = async ({ offset, content }: { offset: number; content: AsyncIterable<Buffer> }) => {
    for await (const chunk of content) restored.push({ offset, value: String(chunk) })
  }
  const { snapshots } = site.client
  const consumer = snapshots.consumer({ topics: ['state'], stopAtEnd: true, restore })
  if (snapshot.offset < log.start) {
    await assert.rejects(consumer, NoOffset, 'partial state')
    // A consumer refuses a snapshot that the log does not continue, but the snapshot must stay readable.
    const stored = await snapshots.restore({ topic: 'state', partition: 0 })
    if (stored !== null) await restore(stored)
  } else await checkRead(await consumer, recordsFrom(log, snapshot.offset), snapshot.offset < intactFrom(log))
  assert.equal(describe(restored), describe([snapshot]), 'wrong snapshot')
}

async function checkRead(
  consumer: AsyncIterable<ConsumerRecord>,
  expected: Entry[],
  mayFail: boolean,
): Promise<void> {
  const read: Entry[] = []
  let length = expected.length
  try {
    for await (const { offset, key } of consumer) read.push({ offset, value: String(key) })
  } catch (error) {
    if (!(error instanceof KafkaError && error.code === 'CORRUPT_MESSAGE')) throw error
    assert(mayFail, `lost records: ${error.message}`)
    assert.match(error.message, /(events|state)-0/)
    length = read.length
  }
  const [found, wanted] = [describe(read), describe(expected.slice(0, length))]
  assert(found === wanted, `wrong records: [${found}] instead of [${wanted}]`)
}

const describe = (entries: readonly Entry[]): string =>
  entries.map(({ offset, value }) => `${offset}:${value}`).join(' ')

/** Checks that `topic restore` offers an archive. Resolves with the option that chooses it. */
export async function checkOffered(site: Site, archive: Archive): Promise<{ [partition: number]: number }> {
  const listed = await site.client.admin().listRemoteTopics({ name: archive.topic })
  const partition = listed.find(
    ({ clusterId, topicId }) => clusterId === archive.clusterId && topicId === archive.topicId,
  )?.partitions[0]
  const offered = partition?.histories?.find(({ id }) => id === archive.history) ?? partition
  assert(
    offered?.logStart === archive.log.start && offered.endOffset === archive.end,
    `unreachable history: ${archive.history} of ${archive.topic}, ${archive.log.start}-${archive.end}, is not in ${JSON.stringify(partition)}`,
  )
  return partition?.histories === undefined ? {} : { 0: archive.history }
}
