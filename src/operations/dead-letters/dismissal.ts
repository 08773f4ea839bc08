/** Gives pending dead letters up: it marks them as a replay does, without sending them. */
import type { Admin, Client } from '../../../client/client.ts'
import { addMarks, configOfEach, type TopicMarks } from '../../../client/internal.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { keepPendingConfig } from '../../protocol/queues.ts'
import { type MarkedRange, ReplayMarks } from '../../protocol/replay-marks.ts'
import { OperationFailed } from '../errors.ts'
import { Marker } from './marker.ts'
import { readSelection, type SelectionFlags } from './selection.ts'

/** So many records without dead-letter headers show that a topic is an ordinary one. */
const sampledMax = 1000

/** Finds the pending dead letters that the flags select. @throws OperationFailed */
export async function planDismissal(
  client: Client,
  topic: string,
  flags: SelectionFlags,
): Promise<Dismissal> {
  const [described] = await client.admin().describeTopics([topic])
  const selection = { ...flags, pending: true }
  const marks = await new Marker(client, topic, selection).read()
  await checkIsDeadLetterTopic(client, topic)
  const dismissal = new Dismissal(topic, described?.topicId ?? zeroUuid, marks)
  for await (const { selected } of readSelection(client, topic, selection, marks))
    dismissal.addRecords(
      selected[0]?.record.partition ?? 0,
      selected.map(({ range }) => range),
    )
  return dismissal
}

/**
 * Marks have no effect on an ordinary topic, so its user would believe that records were given up which still run.
 * A dead-letter topic may have records without headers, and those can be dismissed. @throws OperationFailed
 */
export async function checkIsDeadLetterTopic(client: Client, topic: string): Promise<void> {
  for (const config of [keepPendingConfig, 'errors.deadletterqueue.group.enable']) {
    const values = await client
      .admin()
      .withCluster((cluster) => configOfEach(cluster, 'topic', [topic], config), 'describeConfigs')
    if (values.get(topic) === 'true') return
  }
  let sampled = 0
  for await (const { selected } of readSelection(client, topic, {}, new Map(), { waits: false })) {
    if (selected.some(({ letter }) => letter !== null)) return
    sampled += selected.length
    if (sampled >= sampledMax) break
  }
  if (sampled > 0)
    throw new OperationFailed(
      `topic ${topic} is no dead-letter topic: its first records have no dead-letter headers, so nothing was dismissed. ` +
        'For a queue, name the dead-letter topic that lograft queue describe shows',
    )
}

/** Collects its records first, so that they can be checked or confirmed before any is marked. */
export class Dismissal {
  readonly #topic: { readonly topic: string; readonly topicId: string }
  /** The stored marks together with the added ones, by partition. */
  readonly #marks: Map<number, ReplayMarks>
  readonly #added = new Map<number, ReplayMarks>()
  #count = 0

  constructor(topic: string, topicId: string, stored: TopicMarks) {
    this.#topic = { topic, topicId }
    this.#marks = new Map(stored)
  }

  /** How many of the added records are pending. */
  get count(): number {
    return this.#count
  }

  /** Adds the record at the end of each range. No offset before it in that range may have a committed record. */
  addRecords(partition: number, ranges: readonly MarkedRange[]): void {
    const marks = this.#marksOf(partition)
    this.#count += new Set(ranges.map(({ to }) => to - 1).filter((offset) => !marks.has(offset))).size
    this.#add(partition, ranges)
  }

  /** Adds all records of the range. Each of its offsets counts as one. */
  addRange(partition: number, { from, to }: MarkedRange): void {
    if (from >= to) return
    this.#count += to - from - this.#marksOf(partition).countIn(from, to)
    this.#add(partition, [{ from, to }])
  }

  /** @throws KafkaError, after which the marks of some partitions may be stored */
  async store(admin: Admin): Promise<void> {
    for (const [partition, { ranges }] of this.#added)
      await addMarks(admin, { ...this.#topic, partition }, ranges)
  }

  #marksOf(partition: number): ReplayMarks {
    return this.#marks.get(partition) ?? ReplayMarks.none
  }

  #add(partition: number, ranges: readonly MarkedRange[]): void {
    for (const marks of [this.#marks, this.#added])
      marks.set(partition, (marks.get(partition) ?? ReplayMarks.none).with(ranges))
  }
}
