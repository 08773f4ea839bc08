/**
 * Finds the topics whose records name schemas, for a run that was told neither to copy the schemas nor to leave them out.
 * The target's registry would give their ids to other schemas. It reads samples, because records are copied without
 * being decompressed, and a later run copies none of them.
 */
import type { TopicMetadata } from '../../../client/client.ts'
import {
  type Cluster,
  fetchPartition,
  framingOf,
  nothingFetched,
  partitionName,
  partitionsOf,
} from '../../../client/internal.ts'
import { Refused } from '../../base/errors.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import type { RecordView } from '../../records/record.ts'
import { readRecords } from '../../records/records.ts'
import { forEachResource, problemWith, type Remark } from './findings.ts'
import { committedBatches, decompressedBytesMax } from './records/committed-batches.ts'
import type { Side } from './side.ts'
import type { TopicPair } from './topics.ts'

type Sampled = Pick<RecordView, 'key' | 'value' | 'headers'>

/** Each partition is read at this many places, the last of which is near its end. */
const samples = 4
const sampleBytes = 64 * 1024
/** The last offsets may be transaction markers. */
const tailOffsets = 8
const longBytes = 8
/** Registries count from 1, or from 100,001. */
const plausibleIdMax = 2 ** 24

const lacksSchemas =
  'its records name schemas, which are not copied. Pass --source-registry and --registry, or leave the schemas out with --no-schemas'

/**
 * Other binary values may begin like a schema id. So without a sign of a registry, all keys or all values have to, and
 * a value that may be a long does not count.
 */
export function namesSchemas(records: readonly Sampled[], hasRegistry: boolean): boolean {
  return (['key', 'value'] as const).some((part) => {
    const framings = records.flatMap(({ [part]: bytes, headers }) =>
      bytes ? [framingOf(part, bytes, headers)] : [],
    )
    if (framings.some((one) => one !== null && one.addedBytes > 0)) return true
    const ids = framings.map((one) => Number(one?.schema ?? 0))
    if (hasRegistry) return ids.some((id) => id > 0)
    return (
      ids.every((id) => id > 0 && id < plausibleIdMax) &&
      framings.some((one) => one?.framed.length !== longBytes)
    )
  })
}

export class SchemaUse {
  readonly #source: Side
  /** By topic id: whether a sample has named a schema, and up to where each partition was sampled. */
  #topics = new Map<string, { isFound: boolean; readonly ends: Map<number, number> }>()

  constructor(source: Side) {
    this.#source = source
  }

  /** Returns a problem for each such topic. A further call reads only new records. @throws SideError */
  async findProblems(pairs: readonly TopicPair[]): Promise<Remark[]> {
    const keyOf = ({ name, source }: TopicPair): string => `${name} ${source.topicId}`
    const known = this.#topics
    const topics = pairs.map((pair) => ({
      ...pair,
      state: known.get(keyOf(pair)) ?? { isFound: false, ends: new Map<number, number>() },
    }))
    this.#topics = new Map(topics.map((one) => [keyOf(one), one.state]))
    if (pairs.length === 0) return []
    const hasRegistry = await this.#mayHaveRegistry()
    return await forEachResource(topics, async (topic) => {
      topic.state.isFound ||= await this.#sampleTopic(topic.source, topic.state.ends, hasRegistry)
      return topic.state.isFound ? [problemWith(topic, lacksSchemas)] : []
    })
  }

  /** An ACL may hide the registry's topic. */
  async #mayHaveRegistry(): Promise<boolean> {
    const { errors } = await this.#source.callCluster('Describe on the topics', (cluster) =>
      cluster.retry('the topic of the registry', () => cluster.metadata.fetch([schemasTopicName], false)),
    )
    return errors.get(schemasTopicName) !== 'UNKNOWN_TOPIC_OR_PARTITION'
  }

  async #sampleTopic(
    topic: TopicMetadata,
    sampledEnds: Map<number, number>,
    hasRegistry: boolean,
  ): Promise<boolean> {
    const offsetsAt = (at: 'beginning' | 'end') =>
      this.#source.call('Describe on the topic', (admin) =>
        admin.listOffsets(
          partitionsOf([topic]).map(({ partition }) => ({ topic: topic.name, partition, at })),
        ),
      )
    const starts = new Map((await offsetsAt('beginning')).map(({ partition, offset }) => [partition, offset]))
    for (const { partition, offset: end } of await offsetsAt('end')) {
      const from = Math.max(starts.get(partition) ?? 0, sampledEnds.get(partition) ?? 0)
      const span = Math.max(0, end - tailOffsets - from)
      for (let sample = 0, next = from; sample < samples + tailOffsets && next < end; sample++) {
        const offset = Math.max(next, from + Math.floor(span * Math.min(1, sample / (samples - 1))))
        const { records, nextOffset } = await this.#source.callCluster('Read on the topic', (cluster) =>
          readSample(cluster, { topic: topic.name, topicId: topic.topicId, partition, offset }),
        )
        if (namesSchemas(records, hasRegistry)) return true
        next = nextOffset
      }
      sampledEnds.set(partition, end)
    }
    return false
  }
}

/** Reads the records of open and aborted transactions too, which come from the same serializers. */
function readSample(
  cluster: Cluster,
  place: { topic: string; topicId: string; partition: number; offset: number },
): Promise<{ records: Sampled[]; nextOffset: number }> {
  const what = `partition ${partitionName(place)}`
  const nothing = { records: [], nextOffset: place.offset + 1 }
  return cluster.retry(what, async () => {
    const fetched = await fetchPartition(cluster, {
      ...place,
      bytesMax: sampleBytes,
      isolation: 'read_uncommitted',
    })
    if (fetched.outcome === 'atEnd' || fetched.outcome === 'outOfRange') return nothing
    if (fetched.outcome !== 'batches') throw nothingFetched(what, fetched)
    try {
      const { batches, nextOffset } = committedBatches(fetched.bytes, place.offset, [])
      const records = batches.flatMap((one) =>
        readRecords(one, 0, { maxExpandedBytes: decompressedBytesMax }),
      )
      return { records, nextOffset }
    } catch (error) {
      // The copy reports damaged records.
      if (error instanceof Refused) return nothing
      throw error
    }
  })
}
