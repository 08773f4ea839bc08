/**
 * The marks of one replay. A selection of pending records depends on them, so a failure ends the replay. If it also
 * selects marked records, or resumes as a group, a failure only ends the marking.
 */
import type { Admin, Client } from '../../../client/client.ts'
import {
  addMarks,
  asKafkaError,
  featureLevelOf,
  numericConfig,
  readMarks,
  type TopicMarks,
} from '../../../client/internal.ts'
import { type MarkedRange, replayGroupOf } from '../../protocol/replay-marks.ts'
import { OperationFailed } from '../errors.ts'
import type { SelectionFlags } from './selection.ts'

/** How long an unavailable coordinator delays a replay that can do without the marks. */
const optionalTimeoutMs = 5000
/** The default of `offset.metadata.max.bytes`. */
const metadataBytesMax = 4096
const tooScattered =
  'too many pending records lie between replayed ones; replay those first, without a filter'

export class Marker {
  readonly #admin: Admin
  readonly #topic: string
  #state: 'required' | 'optional' | 'abandoned'

  constructor(client: Client, topic: string, { pending, resumeAs }: SelectionFlags) {
    const isRequired = pending === true && resumeAs === undefined
    this.#admin = client.admin(isRequired ? {} : { timeoutMs: optionalTimeoutMs })
    this.#topic = topic
    this.#state = isRequired ? 'required' : 'optional'
  }

  async read(): Promise<TopicMarks> {
    try {
      return await readMarks(this.#admin, this.#topic)
    } catch (error) {
      if (this.#state !== 'required') return new Map()
      throw new OperationFailed(`cannot tell which records are pending: ${this.#causeOf(error)}`)
    }
  }

  /**
   * Returns the records that are to be sent. If marks are required, it leaves out those that another replay has marked
   * meanwhile, and fails unless the others can be marked: each attempt would send them again.
   */
  async admit<Letter extends { readonly range: MarkedRange }>(
    topicId: string,
    partition: number,
    letters: readonly Letter[],
  ): Promise<readonly Letter[]> {
    if (this.#state !== 'required') return letters
    const stopped = (why: string, cause?: unknown) =>
      new OperationFailed(`the replay has stopped before records that it could not mark: ${why}`, { cause })
    const marks = await addMarks(this.#admin, { topic: this.#topic, topicId, partition }, []).catch(
      (error: unknown) => {
        throw stopped(this.#causeOf(error), error)
      },
    )
    const after = marks.with(letters.map(({ range }) => range))
    const bytesMax = Math.max(metadataBytesMax, marks.toCommitted().metadata.length)
    if (after.toCommitted().metadata.length > bytesMax) throw stopped(tooScattered)
    return letters.filter(({ range }) => !marks.has(range.to - 1))
  }

  /** Returns whether the marks are stored. */
  async add(
    topicId: string,
    partition: number,
    ranges: readonly MarkedRange[],
    onWarning?: (warning: string) => void,
  ): Promise<boolean> {
    if (this.#state === 'abandoned' || ranges.length === 0) return false
    try {
      await addMarks(this.#admin, { topic: this.#topic, topicId, partition }, ranges)
      return true
    } catch (error) {
      const cause = this.#causeOf(error)
      if (this.#state === 'required')
        throw new OperationFailed(`the last records were replayed, but may still count as pending: ${cause}`)
      this.#state = 'abandoned'
      onWarning?.(`The replay continues without marking records, so they stay pending: ${cause}.`)
      return false
    }
  }

  #causeOf(error: unknown): string {
    const { code, message } = asKafkaError(error)
    if (code === 'GROUP_AUTHORIZATION_FAILED')
      return `the user needs Read on group ${replayGroupOf(this.#topic)}`
    return code === 'OFFSET_METADATA_TOO_LARGE' ? `${tooScattered} (${code})` : message
  }
}

/**
 * Apache Kafka expires marks like other committed offsets, whereas lograft keeps them.
 * Returns the time before which a dead letter may have been replayed although it has no mark. A mark is younger than its
 * dead letter, so a later dead letter still has its mark. Returns Infinity if the brokers' retention cannot be read.
 */
export function marksExpiredBefore(admin: Admin): Promise<number> {
  return admin.withCluster(async (cluster) => {
    if ((await featureLevelOf(cluster)) > 0) return -Infinity
    const { brokers } = await cluster.metadata.fetch([], false)
    const retentions = await Promise.all(
      brokers.map(({ nodeId }) =>
        numericConfig(cluster, { type: 'broker', name: String(nodeId) }, 'offsets.retention.minutes'),
      ),
    )
    const minutes = Math.min(...retentions.map((one) => one ?? -Infinity))
    return cluster.clock.now() - minutes * 60_000
  }, 'the retention of marks')
}
