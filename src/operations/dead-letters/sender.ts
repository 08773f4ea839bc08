/** Sends dead letters to the destinations that the user has confirmed. */
import type { Client, Producer, RecordMetadata } from '../../../client/client.ts'
import { asKafkaError, type Content, Originals, replayPartition } from '../../../client/internal.ts'
import { messageOf } from '../../base/errors.ts'
import { replayRefusal, type Selected, type SelectionFlags } from './selection.ts'

type Destinations = ReadonlyMap<string, { readonly partitionCount: number }>

interface Outgoing extends Pick<Selected, 'record'> {
  readonly state: 'ready'
  readonly topic: string
  readonly partition: number | undefined
  readonly content: Content
}

export type ReplayOutcome = Pick<Selected, 'record'> &
  (
    | { readonly state: 'replayed'; readonly to: RecordMetadata }
    | { readonly state: 'skipped' | 'failed'; readonly reason: string }
  )

/** The producer's size limit is high, so that only the destination's own limit applies. */
const recordBytesMax = 128 * 1024 * 1024
/** Small dead letters may stand for large originals. */
const inFlightBytesMax = 16 * 1024 * 1024

const sizeOf = ({ key, value, headers }: Content): number =>
  [{ key, value }, ...headers].reduce(
    (sum, one) => sum + (one.key?.length ?? 0) + (one.value?.length ?? 0),
    0,
  )

export class Sender {
  readonly #producer: Producer
  readonly #originals: Originals
  readonly #destinations: Destinations
  /** A group's position never returns to a record that it has passed. */
  readonly #isSkipFinal: boolean

  constructor(client: Client, destinations: Destinations, { resumeAs }: SelectionFlags) {
    this.#producer = client.producer({
      createTopics: false,
      // The original may have fit its topic only because it was compressed.
      compression: 'gzip',
      requestBytesMax: recordBytesMax,
      bufferBytesMax: 2 * recordBytesMax,
    })
    this.#originals = new Originals(client.admin())
    this.#destinations = destinations
    this.#isSkipFinal = resumeAs !== undefined
  }

  /** Returns the outcomes in order. After a failure, there may be fewer than records. */
  async sendAll(letters: readonly Selected[]): Promise<ReplayOutcome[]> {
    const outcomes: ReplayOutcome[] = []
    const queue: (Outgoing | ReplayOutcome)[] = []
    // A replay resumes at a rejected record. It goes alone, or every attempt would duplicate the records after it.
    let bytesLeft = -1
    for (const one of letters) {
      const next = await this.#prepare(one)
      queue.push(next)
      if (next.state === 'ready') bytesLeft -= sizeOf(next.content)
      const isFull = next.state === 'ready' && bytesLeft < 0
      if (!isFull && next.state !== 'failed' && one !== letters.at(-1)) continue
      outcomes.push(...(await Promise.all(queue.splice(0).map((queued) => this.#send(queued)))))
      if (outcomes.some(({ state }) => state === 'failed')) break
      bytesLeft = inFlightBytesMax
    }
    return outcomes
  }

  async #prepare(one: Selected): Promise<Outgoing | ReplayOutcome> {
    const { record, letter } = one
    const destination = this.#destinations.get(letter?.topic ?? '')
    if (letter === null || letter.refusal !== null || destination === undefined)
      return { record, state: 'skipped', reason: replayRefusal(one) ?? 'its origin was not confirmed' }
    try {
      const replayable = await this.#originals.replayableOf(record)
      if (replayable.state === 'refused') {
        const { isTemporary, reason } = replayable
        return { record, state: isTemporary && this.#isSkipFinal ? 'failed' : 'skipped', reason }
      }
      return {
        ...replayable,
        record,
        topic: letter.topic,
        partition: replayPartition(letter, destination.partitionCount),
      }
    } catch (error) {
      return { record, state: 'failed', reason: `its original could not be read: ${messageOf(error)}` }
    }
  }

  async #send(queued: Outgoing | ReplayOutcome): Promise<ReplayOutcome> {
    if (queued.state !== 'ready') return queued
    const { record, topic, partition, content } = queued
    try {
      return { record, state: 'replayed', to: await this.#producer.send({ topic, partition, ...content }) }
    } catch (error) {
      return { record, state: 'failed', reason: sendFailure(error, topic) }
    }
  }
}

/** A user who may write to no topic is already refused a producer id, with an error that names only the cluster. */
function sendFailure(error: unknown, topic: string): string {
  const { code } = asKafkaError(error)
  return code === 'CLUSTER_AUTHORIZATION_FAILED' || code === 'TOPIC_AUTHORIZATION_FAILED'
    ? `the user needs Write on topic ${topic} (${code})`
    : messageOf(error)
}
