/**
 * Finds out whether the application uses OpenTelemetry. `@opentelemetry/api` is optional: it is loaded only after an
 * SDK has registered itself, and the declarations of this file must not need it.
 */
import { loadNative } from '../../src/base/native.ts'
import type { RecordContent } from '../../src/records/record.ts'
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument, type KafkaError } from '../base/errors.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { RecordMetadata } from '../base/record.ts'
import type { ClientSettings } from '../base/settings.ts'
import type { ConsumerRecord } from '../consumer/partition-reader.ts'
import { MessagingInstruments } from './messaging-instruments.ts'

/** The module `@opentelemetry/api`. */
export interface OpenTelemetryApi {
  readonly trace: object
  readonly metrics: object
  readonly context: object
  readonly propagation: object
}

/** A record or a batch as a consumer delivers it. The key and the value may have any type. */
export type Traceable = TracedRecord | (TopicPartition & { readonly records: readonly TracedRecord[] })

export type TracedRecord = Pick<ConsumerRecord, 'topic' | 'partition' | 'offset' | 'headers'> & {
  readonly key: unknown
  readonly value: unknown
}

/** Records on their way to a broker. */
export interface TracedSend {
  /** With the trace context in their headers. */
  readonly contents: readonly RecordContent[]
  /** @param first where the first record is stored */
  end(error: KafkaError | null, first: RecordMetadata | null): void
}

/** A loop's wait for its next record or batch. */
export interface TracedPoll {
  delivered(item: Traceable): void
  failed(error: unknown): void
}

/** Ends the span of a commit or an acknowledgement; `error` is null when the broker has confirmed it. */
export type EndSettlement = (error: KafkaError | null) => void

export type AcknowledgementName = 'accept' | 'release' | 'reject'

export interface Instruments {
  send(topic: string, contents: readonly RecordContent[]): TracedSend
  /** Call it when the loop asks. A poll that is neither delivered nor failed leaves no span. */
  poll(groupId: string | null): TracedPoll
  commit(groupId: string, offsets: readonly OffsetToCommit[]): EndSettlement
  acknowledge(groupId: string, name: AcknowledgementName, record: TracedRecord): EndSettlement
  /** Counts a record that is delivered to a handler. */
  consumed(groupId: string | null, record: TracedRecord): void
  /** Calls `work` within a span, and returns or throws what it does. */
  process<R>(groupId: string | null, item: Traceable, work: () => R): R
  /** Calls `work` outside any span. */
  detached<R>(work: () => R): R
}

/** Where all copies of version 1 of the API keep what an SDK registers. */
const registryKey = Symbol.for('opentelemetry.js.api.1')
const globals = globalThis as { [registryKey]?: Partial<OpenTelemetryApi> }

const isApi = (given: Partial<OpenTelemetryApi> | null): boolean =>
  [given?.trace, given?.metrics, given?.context, given?.propagation].every((part) => typeof part === 'object')

export class Telemetry {
  readonly #settings: ClientSettings
  #state: Instruments | 'waiting' | 'off'

  /** @throws InvalidArgument */
  constructor(settings: ClientSettings) {
    const { openTelemetry: option } = settings
    this.#settings = settings
    if (typeof option === 'boolean') this.#state = option ? 'waiting' : 'off'
    else if (isApi(option)) this.#state = new MessagingInstruments(option, settings)
    else {
      const expected = 'true, false or the module @opentelemetry/api'
      throw new InvalidArgument(`openTelemetry must be ${expected}, not ${describeValue(option)}`)
    }
  }

  /** null while there is nothing to report to. Too expensive to ask for each record. */
  get instruments(): Instruments | null {
    if (this.#state === 'waiting') {
      const registered = globals[registryKey]
      if ((registered?.trace ?? registered?.metrics) === undefined) return null
      this.#state = this.#load()
    }
    return this.#state === 'off' ? null : this.#state
  }

  #load(): Instruments | 'off' {
    const api = loadNative<OpenTelemetryApi>('@opentelemetry/api', isApi)
    if (api !== null) return new MessagingInstruments(api, this.#settings)
    this.#settings.logger.warn(
      {},
      'records are not traced, because @opentelemetry/api cannot be loaded: install it, or in a bundled ' +
        'application pass the module as the option openTelemetry',
    )
    return 'off'
  }
}
