/**
 * Finds the topics whose records name schemas, for a run that was told neither to copy the schemas nor to leave them out.
 * The target's registry would give their ids to other schemas. It inspects every batch that the run copies. A dry run, a
 * comparison and a later run copy few or none, and must not read every topic again, so they rely on samples. A topic
 * that has a subject in the registry is read until the first such record.
 */
import type { TopicPartition } from '../../../client/client.ts'
import { type Cluster, framingOf, partitionName, readPartition } from '../../../client/internal.ts'
import { Refused } from '../../base/errors.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { baseOffset, nextOffset as offsetAfter } from '../../records/batch.ts'
import type { RecordView } from '../../records/record.ts'
import { readRecords } from '../../records/records.ts'
import { forEachResource, problemWith, type Remark } from './findings.ts'
import { committedBatches, decompressedBytesMax } from './records/committed-batches.ts'
import { nullOn, type Side } from './side.ts'
import type { TopicPair } from './topics.ts'

type Sampled = Pick<RecordView, 'key' | 'value' | 'headers'>

/** Each partition is read at this many places, the last of which is near its end. */
const samples = 4
const sampleBytes = 64 * 1024
const scanBytes = 1024 * 1024
/** The last offsets may be transaction markers. */
const tailOffsets = 8
const longBytes = 8
/** Registries count from 1, or from 100,001. */
const plausibleIdMax = 2 ** 24
/** With this much evidence, the further batches of a topic need not be decompressed. */
const conclusiveWeight = 4
const parts = ['key', 'value'] as const

const lacksSchemas =
  'its records name schemas, which are not copied. Pass --source-registry and --registry, or leave the schemas out with --no-schemas'

/**
 * Other binary data may begin like a schema id by coincidence. So unless the source has a registry, all keys or all values
 * must begin like that, and not all of them may have the size of a 64-bit integer.
 */
export function namesSchemas(records: readonly Sampled[], hasRegistry: boolean): boolean {
  return parts.some((part) => {
    const framings = framingsOf(records, part)
    return hasRegistry ? framings.some(hasId) : evidenceOf(framings) > 0
  })
}

type Framings = readonly ReturnType<typeof framingOf>[]

const isInHeader = (one: Framings[number]): boolean => one !== null && one.addedBytes > 0
const idOf = (one: Framings[number]): number => Number(one?.schema ?? 0)
const hasId = (one: Framings[number]): boolean => isInHeader(one) || idOf(one) > 0

function framingsOf(records: readonly Sampled[], part: (typeof parts)[number]): Framings {
  const framings: Framings[number][] = []
  for (const { key, value, headers } of records) {
    const bytes = part === 'key' ? key : value
    if (bytes !== null) framings.push(framingOf(part, bytes, headers))
  }
  return framings
}

/**
 * Positive if these keys or values name schemas. Negative if one has an id that no registry gives: random bytes, such as
 * hashes and UUIDs, have 255 of those for each plausible one.
 */
function evidenceOf(framings: Framings): number {
  if (framings.some(isInHeader)) return Infinity
  const ids = framings.map(idOf)
  if (ids.some((id) => id < 0 || id >= plausibleIdMax)) return -1
  return ids.every((id) => id > 0) && framings.some((one) => one?.framed.length !== longBytes) ? 1 : 0
}

interface CopiedTopic {
  /** Whether any record names a schema, given that the source has a registry. */
  hasIds: boolean
  /** The sums of `evidenceOf` over the batches. */
  key: number
  value: number
  /** The offsets that the copy of each partition has passed. */
  readonly ranges: Map<number, { readonly from: number; readonly to: number }>
}

const weightOf = (copied: CopiedTopic | undefined): number => Math.max(copied?.key ?? 0, copied?.value ?? 0)

interface SampledTopic {
  isFound: boolean
  /** The partitions that have had records to sample. */
  readonly sampled: Set<number>
}

interface Place extends TopicPartition {
  readonly topicId: string
}

export class SchemaUse {
  readonly #source: Side
  /** By name and id. */
  #topics = new Map<string, SampledTopic>()

  /** By name and id. */
  readonly #copied = new Map<string, CopiedTopic>()

  constructor(source: Side) {
    this.#source = source
  }

  /** Takes the batches that are copied. Each is judged on its own, because it comes from one producer. */
  inspect({ topic, topicId, partition }: Place, batches: readonly Buffer[]): void {
    const key = `${topic} ${topicId}`
    const copied: CopiedTopic = this.#copied.get(key) ?? {
      hasIds: false,
      key: 0,
      value: 0,
      ranges: new Map(),
    }
    this.#copied.set(key, copied)
    for (const batch of batches) {
      if (weightOf(copied) >= conclusiveWeight) return
      const records = recordsOf(batch)
      const from = copied.ranges.get(partition)?.from ?? baseOffset(batch, 0)
      copied.ranges.set(partition, { from, to: offsetAfter(batch, 0) })
      for (const part of parts) {
        const framings = framingsOf(records, part)
        copied.hasIds ||= framings.some(hasId)
        copied[part] += evidenceOf(framings)
      }
    }
  }

  /** Returns a problem for each such topic. A further call samples only the partitions that were empty. @throws SideError */
  async findProblems(pairs: readonly TopicPair[]): Promise<Remark[]> {
    const topics = pairs.map((pair) => {
      const key = `${pair.name} ${pair.source.topicId}`
      const state = this.#topics.get(key) ?? { isFound: false, sampled: new Set() }
      state.isFound ||= weightOf(this.#copied.get(key)) > 0
      const places = pair.source.partitions
        .filter(({ index }) => !state.isFound && !state.sampled.has(index))
        .map(({ index }) => ({ topic: pair.name, topicId: pair.source.topicId, partition: index }))
      return { ...pair, key, state, places }
    })
    this.#topics = new Map(topics.map(({ key, state }) => [key, state]))
    const all = topics.flatMap(({ places }) => places)
    const [starts, ends] = [await this.#offsetsAt(all, 'beginning'), await this.#offsetsAt(all, 'end')]
    const hasIds = ({ key }: { key: string }) => this.#copied.get(key)?.hasIds === true
    const registry = all.length > 0 || topics.some(hasIds) ? await this.#findRegistry() : null
    const hasRegistry = registry !== null
    const hasRecords = [...ends].some(([name, end]) => end > (starts.get(name) ?? 0))
    const registered =
      registry?.topicId && hasRecords ? await this.#topicsWithSubjects(registry.topicId) : null
    return await forEachResource(topics, async ({ state, places, ...topic }) => {
      state.isFound ||= hasRegistry && hasIds(topic)
      for (const place of places) {
        const [start = 0, end = 0] = [starts, ends].map((offsets) => offsets.get(partitionName(place)))
        if (state.isFound || start >= end) continue
        const read = (from: number, to: number): Promise<boolean> =>
          registered?.has(topic.name)
            ? this.#scan(place, from, to, (records) => namesSchemas(records, true))
            : this.#sample(place, from, to, hasRegistry)
        // Records that were copied without any sign of a schema need not be read again.
        const copied = hasIds(topic) ? undefined : this.#copied.get(topic.key)?.ranges.get(place.partition)
        const { from, to } = copied ?? { from: end, to: end }
        state.isFound = (await read(start, from)) || (await read(Math.max(start, to), end))
        state.sampled.add(place.partition)
      }
      return state.isFound ? [problemWith(topic, lacksSchemas)] : []
    })
  }

  async #offsetsAt(places: readonly Place[], at: 'beginning' | 'end'): Promise<Map<string, number>> {
    const queries = places.map(({ topic, partition }) => ({ topic, partition, at }))
    const rows = await this.#source.call('Describe on the topics', (admin) => admin.listOffsets(queries))
    return new Map(rows.map((row) => [partitionName(row), row.offset]))
  }

  /** Returns null if the source has no topic `_schemas`. If the user may not describe it, it may exist, and its id is undefined. */
  async #findRegistry(): Promise<{ topicId: string | undefined } | null> {
    const { topics, errors } = await this.#source.callCluster('Describe on the topics', (cluster) =>
      cluster.retry('the topic of the registry', () => cluster.metadata.fetch([schemasTopicName], false)),
    )
    if (errors.get(schemasTopicName) === 'UNKNOWN_TOPIC_OR_PARTITION') return null
    return { topicId: topics.get(schemasTopicName)?.topicId }
  }

  /** Returns the topics that have a subject TOPIC-key or TOPIC-value; none if the user may not read `_schemas`. */
  async #topicsWithSubjects(topicId: string): Promise<Set<string>> {
    const place = { topic: schemasTopicName, topicId, partition: 0 }
    const names = new Set<string>()
    const collect = (records: readonly Sampled[]): boolean => {
      for (const { key } of records) {
        const [, name] = /"subject":"([\w.-]+)-(?:key|value)"/.exec(String(key)) ?? []
        if (name !== undefined) names.add(name)
      }
      return false
    }
    const read = async (): Promise<boolean> => {
      const [start = 0] = (await this.#offsetsAt([place], 'beginning')).values()
      const [end = 0] = (await this.#offsetsAt([place], 'end')).values()
      return await this.#scan(place, start, end, collect)
    }
    await nullOn(['TOPIC_AUTHORIZATION_FAILED'], read())
    return names
  }

  /** Reads all records until `finds` accepts some, and returns whether it has. */
  async #scan(
    place: Place,
    start: number,
    end: number,
    finds: (records: Sampled[]) => boolean,
  ): Promise<boolean> {
    for (let offset = start; offset < end;) {
      const { records, nextOffset } = await this.#read({ ...place, offset }, scanBytes)
      if (finds(records)) return true
      offset = nextOffset
    }
    return false
  }

  #read(place: Place & { readonly offset: number }, bytesMax: number): ReturnType<typeof readSample> {
    return this.#source.callCluster('Read on the topic', (cluster) => readSample(cluster, place, bytesMax))
  }

  async #sample(place: Place, start: number, end: number, hasRegistry: boolean): Promise<boolean> {
    const span = Math.max(0, end - tailOffsets - start)
    for (let sample = 0, next = start; sample < samples + tailOffsets && next < end; sample++) {
      const offset = Math.max(next, start + Math.floor(span * Math.min(1, sample / (samples - 1))))
      const { records, nextOffset } = await this.#read({ ...place, offset }, sampleBytes)
      if (namesSchemas(records, hasRegistry)) return true
      next = nextOffset
    }
    return false
  }
}

/** Returns none for a damaged batch, which the copy reports. */
function recordsOf(batch: Buffer): Sampled[] {
  try {
    return readRecords(batch, 0, { maxExpandedBytes: decompressedBytesMax })
  } catch (error) {
    if (error instanceof Refused) return []
    throw error
  }
}

/** Reads the records of open and aborted transactions too, which come from the same serializers. */
async function readSample(
  cluster: Cluster,
  place: Place & { readonly offset: number },
  bytesMax: number,
): Promise<{ records: Sampled[]; nextOffset: number }> {
  const fetched = await readPartition(cluster, { ...place, bytesMax, isolation: 'read_uncommitted' })
  if (fetched.outcome !== 'batches') return { records: [], nextOffset: Infinity }
  try {
    const { batches, nextOffset } = committedBatches(fetched.bytes, fetched.offset, [])
    return { records: batches.flatMap(recordsOf), nextOffset }
  } catch (error) {
    // The copy reports damaged records.
    if (error instanceof Refused) return { records: [], nextOffset: fetched.nextOffset }
    throw error
  }
}
