/**
 * The marks of one command. A selection of pending records depends on them, so a failure ends the command. With --again
 * or --resume-as, a failure only ends the marking.
 */
import type { Admin, Client } from '../../../../client/client.ts'
import { addMarks, asKafkaError, readMarks, type TopicMarks } from '../../../../client/internal.ts'
import { type MarkedRange, replayGroupOf } from '../../../protocol/replay-marks.ts'
import { CommandError } from '../errors.ts'
import { printMessage } from '../terminal.ts'
import type { SelectionFlags } from './selection.ts'

/** How long an unavailable coordinator delays a command that can do without the marks. */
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
      throw new CommandError(`cannot tell which records are pending: ${this.#causeOf(error)}`)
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
    const stopped = (cause: string) =>
      new CommandError(`the replay has stopped before records that it could not mark: ${cause}`)
    const marks = await addMarks(this.#admin, { topic: this.#topic, topicId, partition }, []).catch(
      (error: unknown) => {
        throw stopped(this.#causeOf(error))
      },
    )
    const after = marks.with(letters.map(({ range }) => range))
    const bytesMax = Math.max(metadataBytesMax, marks.toCommitted().metadata.length)
    if (after.toCommitted().metadata.length > bytesMax) throw stopped(tooScattered)
    return letters.filter(({ range }) => !marks.has(range.to - 1))
  }

  async add(topicId: string, partition: number, ranges: readonly MarkedRange[]): Promise<void> {
    if (this.#state === 'abandoned' || ranges.length === 0) return
    try {
      await addMarks(this.#admin, { topic: this.#topic, topicId, partition }, ranges)
    } catch (error) {
      const cause = this.#causeOf(error)
      if (this.#state === 'required')
        throw new CommandError(`the last records were replayed, but may still count as pending: ${cause}`)
      this.#state = 'abandoned'
      printMessage(`The replay continues without marking records, so they stay pending: ${cause}.`)
    }
  }

  #causeOf(error: unknown): string {
    const { code, message } = asKafkaError(error)
    if (code === 'GROUP_AUTHORIZATION_FAILED')
      return `the user needs Read on group ${replayGroupOf(this.#topic)}`
    return code === 'OFFSET_METADATA_TOO_LARGE' ? `${tooScattered} (${code})` : message
  }
}
