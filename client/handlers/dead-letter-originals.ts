/** Reads single committed records by their offset. A consumer would move on to a later record, or wait for one. */
import * as batch from '../../src/records/batch.ts'
import { type RecordView, readRecords } from '../../src/records/records.ts'
import type { Admin } from '../admin/admin.ts'
import { asKafkaError } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { committedBatches, fetchPartition, nothingFetched } from '../partitions/fetch-partition.ts'
import {
  blocked,
  missing,
  type Original,
  originalToRead,
  type RecordAddress,
  type Replayable,
  replayableOf,
  type StoredContent,
} from './dead-letter-content.ts'

/** The response to one fetch, which covers the offsets from `from` to before `to`. */
interface Fetched {
  readonly state: 'fetched'
  readonly topicId: string
  readonly from: number
  readonly to: number
  readonly bytes: Buffer
  /** The positions of the batches that are neither aborted nor markers. */
  readonly committed: readonly number[]
  /** The batch that was read last. */
  decoded?: { readonly at: number; readonly records: readonly RecordView[] }
}

const fetchBytes = 256 * 1024
const cachedPartitionsMax = 16
const maxExpandedBytes = 128 * 1024 * 1024

export class Originals {
  readonly #admin: Admin
  /** The last fetch of each partition, oldest first. Jobs often fail in a row. */
  readonly #cache = new Map<string, Fetched>()
  /** The topic that was denied last. Asking again for each dead letter would flood the audit log. */
  #denied: string | null = null

  constructor(admin: Admin) {
    this.#admin = admin
  }

  /** @throws KafkaError when it is unknown whether the original exists */
  async replayableOf(letter: StoredContent): Promise<Replayable> {
    const place = originalToRead(letter)
    return replayableOf(letter, place && (await this.#read(place)))
  }

  async #read(place: RecordAddress): Promise<Original> {
    const { topic, offset } = place
    if (topic === this.#denied) return blocked(`the user needs Read on topic ${topic}`)
    const name = partitionName(place)
    const cached = this.#cache.get(name)
    if (cached !== undefined && cached.from <= offset && offset < cached.to) return recordAt(cached, offset)
    try {
      const what = `offset ${offset} of ${name}`
      const fetched = await this.#admin.withCluster(
        (cluster) => cluster.retry(what, () => fetchAt(cluster, place)),
        what,
      )
      if (fetched.state !== 'fetched') return fetched
      this.#cache.set(name, fetched)
      for (const old of [...this.#cache.keys()].slice(0, -cachedPartitionsMax)) this.#cache.delete(old)
      return recordAt(fetched, offset)
    } catch (error) {
      if (asKafkaError(error).code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
      this.#denied = topic
      return await this.#read(place)
    }
  }
}

function recordAt(fetched: Fetched, offset: number): Original {
  const { topicId, bytes, committed } = fetched
  const at = committed.find((one) => offset < batch.nextOffset(bytes, one))
  if (at !== undefined && at !== fetched.decoded?.at)
    fetched.decoded = { at, records: readRecords(bytes, at, { maxExpandedBytes }) }
  const record = fetched.decoded?.records.find((one) => one.offset === offset)
  if (at === undefined || record === undefined)
    return missing('compaction has removed it, or its transaction was aborted')
  // Slices would keep the whole batch in memory for as long as the record.
  const copy = (part: Buffer | null) => part && Buffer.from(part)
  const headers = record.headers.map(({ key, value }) => ({ key, value: copy(value) }))
  return {
    state: 'found',
    topicId,
    record: {
      ...record,
      key: copy(record.key),
      value: copy(record.value),
      headers,
      leaderEpoch: batch.leaderEpoch(bytes, at),
    },
  }
}

/** Makes one attempt. */
async function fetchAt(cluster: Cluster, place: RecordAddress): Promise<Fetched | Original<never>> {
  const { topic, partition, offset } = place
  const name = partitionName(place)
  const known =
    cluster.metadata.cachedTopic(topic) ?? (await cluster.metadata.topic(topic).catch(undefinedIfUnknown))
  if (known?.partitions[partition] === undefined) return missing(`partition ${name} does not exist`)
  const { topicId } = known
  const fetch = {
    topic,
    topicId,
    partition,
    offset,
    bytesMax: fetchBytes,
    isolation: 'read_committed',
  } as const
  const fetched = await fetchPartition(cluster, fetch)
  if (fetched.outcome === 'outOfRange') return missing(`${name} no longer has offset ${offset}`)
  if (fetched.outcome === 'atEnd')
    return offset >= fetched.highWatermark
      ? missing(`${name} ends before offset ${offset}`)
      : blocked(`a transaction is still open in ${name}`)
  if (fetched.outcome !== 'batches') throw nothingFetched(`offset ${offset} of ${name}`, fetched)
  const { bytes, nextOffset: to } = fetched
  return { state: 'fetched', topicId, from: offset, to, bytes, committed: committedBatches(place, fetched) }
}

function undefinedIfUnknown(error: unknown): undefined {
  if (asKafkaError(error).code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
}
