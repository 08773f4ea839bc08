/**
 * Spans and metrics by OpenTelemetry's conventions for messaging, with the trace context in the headers of records.
 * @source https://opentelemetry.io/docs/specs/semconv/messaging/kafka/
 */
import type * as otel from '@opentelemetry/api'
import { isError } from '../../src/base/errors.ts'
import type { RecordContent, RecordHeader } from '../../src/records/record.ts'
import { KafkaError } from '../base/errors.ts'
import { attempt, describeFailure } from '../base/failure.ts'
import { isPromise } from '../base/is-promise.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import type { ClientSettings, OpenTelemetryApi } from '../base/settings.ts'
import type {
  AcknowledgementName,
  EndSettlement,
  Instruments,
  Traceable,
  TracedPoll,
  TracedRecord,
  TracedSend,
} from './instruments.ts'

const scopeName = 'lograft'
/** Longer keys are left out of spans. */
const keyLengthMax = 256
/** In seconds, as the conventions advise. */
const durationBuckets = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]

/** The conventions' type of each operation, by its name in Kafka. */
const operationTypes = {
  send: 'send',
  poll: 'receive',
  process: 'process',
  commit: 'settle',
  accept: 'settle',
  release: 'settle',
  reject: 'settle',
} as const
type OperationName = keyof typeof operationTypes

const headerGetter: otel.TextMapGetter<readonly RecordHeader[]> = {
  keys: (headers) => headers.map(({ key }) => key),
  get: (headers, name) => headers.findLast(({ key }) => key.toLowerCase() === name)?.value?.toString(),
}

export class MessagingInstruments implements Instruments {
  readonly #api: typeof otel
  readonly #settings: ClientSettings
  #meters: ReturnType<typeof metersOf> | null = null

  constructor(api: OpenTelemetryApi, settings: ClientSettings) {
    this.#api = api as typeof otel
    this.#settings = settings
  }

  send(topic: string, contents: readonly RecordContent[]): TracedSend {
    const { context, propagation, trace, SpanKind } = this.#api
    const [first] = contents
    const active = context.active()
    // A record that is forwarded outside any span, such as a dead letter, stays in its own trace.
    const parent =
      trace.getSpanContext(active) === undefined
        ? propagation.extract(active, first?.headers ?? [], headerGetter)
        : active
    const operation = operationAttributes('send', topic)
    const details =
      first !== undefined && contents.length === 1 ? recordAttributes(first) : batchAttributes(contents)
    const span = this.#startSpan(
      `send ${topic}`,
      { kind: SpanKind.PRODUCER },
      { ...operation, ...details },
      parent,
    )
    const carrier: Record<string, string> = {}
    propagation.inject(trace.setSpan(parent, span), carrier)
    const startedAt = this.#settings.transport.clock.monotonic()
    return {
      contents: contents.map((content) => withTraceContext(content, carrier)),
      end: (error, stored) => {
        const outcome = stored === null ? this.#fail(span, error) : partitionAttribute(stored.partition)
        span.setAttributes(outcome)
        if (stored !== null && stored.offset >= 0 && contents.length === 1)
          span.setAttribute('messaging.kafka.offset', stored.offset)
        span.end()
        const { sent, operationDuration } = this.#currentMeters()
        sent.add(contents.length, { ...operation, ...outcome })
        operationDuration.record(this.#secondsSince(startedAt), { ...operation, ...outcome })
      },
    }
  }

  /** Records are prefetched, so the conventions' `receive` is the hand-over to the loop, and not the Fetch request. */
  poll(groupId: string | null): TracedPoll {
    const parent = this.#api.context.active()
    const { clock } = this.#settings.transport
    const [startTime, startedAt] = [new Date(clock.now()), clock.monotonic()]
    return {
      delivered: (item) => {
        const operation = consumerAttributes('poll', groupId, item)
        const links = this.#linksTo(this.#originsOf(item))
        this.#startOperation(operation, detailsOf(item), { links, startTime }, parent, startedAt)(null)
        this.#currentMeters().consumed.add('records' in item ? item.records.length : 1, operation)
      },
      failed: (error) =>
        this.#startOperation(
          consumerAttributes('poll', groupId, {}),
          {},
          { startTime },
          parent,
          startedAt,
        )(error),
    }
  }

  commit(groupId: string, offsets: readonly OffsetToCommit[]): EndSettlement {
    const [first] = offsets
    const only = offsets.length === 1 ? first : undefined
    const topic = offsets.every(({ topic }) => topic === first?.topic) ? first?.topic : undefined
    const details =
      only === undefined
        ? {}
        : { ...partitionAttribute(only.partition), 'messaging.kafka.offset': only.offset }
    return this.#startOperation(
      consumerAttributes('commit', groupId, { topic }),
      details,
      {},
      this.#api.context.active(),
    )
  }

  acknowledge(groupId: string, name: AcknowledgementName, record: TracedRecord): EndSettlement {
    const origins = this.#originsOf(record)
    const options = { links: this.#linksTo(origins) }
    const parent = origins[0] ?? this.#api.ROOT_CONTEXT
    return this.#startOperation(consumerAttributes(name, groupId, record), detailsOf(record), options, parent)
  }

  consumed(groupId: string | null, record: TracedRecord): void {
    this.#currentMeters().consumed.add(1, consumerAttributes('process', groupId, record))
  }

  process<R>(groupId: string | null, item: Traceable, work: () => R): R {
    const { context, trace, ROOT_CONTEXT, SpanKind } = this.#api
    // The active context is that of whichever call has opened the connection, so it is never the parent.
    const origins = this.#originsOf(item)
    // A span has only one parent, so a batch starts a trace of its own.
    const parent = ('records' in item ? undefined : origins[0]) ?? ROOT_CONTEXT
    const operation = consumerAttributes('process', groupId, item)
    const options = { kind: SpanKind.CONSUMER, links: this.#linksTo(origins) }
    const span = this.#startSpan(
      `process ${item.topic}`,
      options,
      { ...operation, ...detailsOf(item) },
      parent,
    )
    const startedAt = this.#settings.transport.clock.monotonic()
    const end = (outcome: otel.Attributes = {}): void => {
      span.setAttributes(outcome).end()
      this.#currentMeters().processDuration.record(this.#secondsSince(startedAt), {
        ...operation,
        ...outcome,
      })
    }
    const fail = (error: unknown): never => {
      end(this.#fail(span, error))
      throw error
    }
    let result: R
    try {
      result = context.with(trace.setSpan(parent, span), work)
    } catch (error) {
      return fail(error)
    }
    const succeed = <T>(value: T): T => {
      end()
      return value
    }
    return isPromise(result) ? (result.then(succeed, fail) as R) : succeed(result)
  }

  detached<R>(work: () => R): R {
    return this.#api.context.with(this.#api.ROOT_CONTEXT, work)
  }

  /** The context in which each record was sent. */
  #originsOf(item: Traceable): otel.Context[] {
    const { propagation, ROOT_CONTEXT } = this.#api
    const records = 'records' in item ? item.records : [item]
    return records.map(({ headers }) => propagation.extract(ROOT_CONTEXT, headers, headerGetter))
  }

  #linksTo(origins: readonly otel.Context[]): otel.Link[] {
    return origins
      .flatMap((origin) => this.#api.trace.getSpanContext(origin) ?? [])
      .map((context) => ({ context }))
  }

  /**
   * Starts the span of a consumer's operation. The result ends it and records its duration; it takes null or an error.
   */
  #startOperation(
    operation: otel.Attributes,
    details: otel.Attributes,
    options: otel.SpanOptions,
    parent: otel.Context,
    startedAt = this.#settings.transport.clock.monotonic(),
  ): (error: unknown) => void {
    const { 'messaging.operation.name': verb, 'messaging.destination.name': topic } = operation
    const name = topic === undefined ? String(verb) : `${String(verb)} ${String(topic)}`
    const span = this.#startSpan(
      name,
      { ...options, kind: this.#api.SpanKind.CLIENT },
      { ...operation, ...details },
      parent,
    )
    return (error) => {
      const outcome = error === null ? {} : this.#fail(span, error)
      span.setAttributes(outcome).end()
      this.#currentMeters().operationDuration.record(this.#secondsSince(startedAt), {
        ...operation,
        ...outcome,
      })
    }
  }

  #startSpan(
    name: string,
    options: otel.SpanOptions,
    attributes: otel.Attributes,
    parent: otel.Context,
  ): otel.Span {
    const { clientId, softwareVersion } = this.#settings
    return this.#api.trace
      .getTracer(scopeName, softwareVersion)
      .startSpan(name, { ...options, attributes: { ...attributes, 'messaging.client.id': clientId } }, parent)
  }

  /** Returns the attribute that names the error. */
  #fail(span: otel.Span, error: unknown): otel.Attributes {
    const { className, code, reason, stack } = describeFailure(error)
    span.setStatus({ code: this.#api.SpanStatusCode.ERROR, message: reason })
    span.recordException({ name: className, message: reason, stack, ...(code !== null && { code }) })
    const type = attempt(() =>
      error instanceof KafkaError ? error.code : isError(error) ? error.name : null,
    )
    return { 'error.type': typeof type === 'string' ? type.slice(0, keyLengthMax) : '_OTHER' }
  }

  /** An instrument belongs to one provider, and an SDK may register that of metrics later than that of traces. */
  #currentMeters(): ReturnType<typeof metersOf> {
    const provider = this.#api.metrics.getMeterProvider()
    if (this.#meters?.provider !== provider) this.#meters = metersOf(provider, this.#settings.softwareVersion)
    return this.#meters
  }

  #secondsSince(monotonicMs: number): number {
    return (this.#settings.transport.clock.monotonic() - monotonicMs) / 1000
  }
}

function metersOf(provider: otel.MeterProvider, version: string) {
  const meter = provider.getMeter(scopeName, version)
  const counter = (name: string, description: string) =>
    meter.createCounter(name, { description, unit: '{message}' })
  const duration = (name: string, description: string) =>
    meter.createHistogram(name, {
      description,
      unit: 's',
      advice: { explicitBucketBoundaries: durationBuckets },
    })
  return {
    provider,
    sent: counter('messaging.client.sent.messages', 'Records that a producer has tried to send.'),
    consumed: counter(
      'messaging.client.consumed.messages',
      'Records that were delivered to the application.',
    ),
    operationDuration: duration(
      'messaging.client.operation.duration',
      'The time that a send, a poll, a commit or an acknowledgement takes.',
    ),
    processDuration: duration('messaging.process.duration', 'The time that a handler takes.'),
  }
}

/** The attributes that spans and metrics share. They have few distinct values. */
function operationAttributes(name: OperationName, topic: string | undefined): otel.Attributes {
  return {
    'messaging.system': 'kafka',
    'messaging.operation.name': name,
    'messaging.operation.type': operationTypes[name],
    ...(topic !== undefined && { 'messaging.destination.name': topic }),
  }
}

function consumerAttributes(
  name: OperationName,
  groupId: string | null,
  { topic, partition }: { readonly topic?: string | undefined; readonly partition?: number },
): otel.Attributes {
  return {
    ...operationAttributes(name, topic),
    ...(partition !== undefined && partitionAttribute(partition)),
    ...(groupId !== null && { 'messaging.consumer.group.name': groupId }),
  }
}

function detailsOf(item: Traceable): otel.Attributes {
  if ('records' in item) return batchAttributes(item.records)
  return { ...recordAttributes(item), 'messaging.kafka.offset': item.offset }
}

const partitionAttribute = (partition: number) => ({
  'messaging.destination.partition.id': String(partition),
})

const batchAttributes = ({ length }: readonly unknown[]) => ({ 'messaging.batch.message_count': length })

function recordAttributes({
  key,
  value,
}: {
  readonly key: unknown
  readonly value: unknown
}): otel.Attributes {
  const isShort = (typeof key === 'string' || Buffer.isBuffer(key)) && key.length <= keyLengthMax
  const text = isShort ? key.toString() : null
  return {
    // A binary key has no text.
    ...(text !== null && !/[\p{Cc}\ufffd]/u.test(text) && { 'messaging.kafka.message.key': text }),
    ...(value === null && { 'messaging.kafka.message.tombstone': true }),
  }
}

/** Replaces the context that a forwarded record has. */
function withTraceContext(content: RecordContent, carrier: Readonly<Record<string, string>>): RecordContent {
  const added = Object.entries(carrier).map(([key, text]) => ({ key, value: Buffer.from(text) }))
  if (added.length === 0) return content
  // A `tracestate` belongs to its `traceparent`.
  const replaced = new Set([...Object.keys(carrier), ...('traceparent' in carrier ? ['tracestate'] : [])])
  const kept = (content.headers ?? []).filter(({ key }) => !replaced.has(key.toLowerCase()))
  return { ...content, headers: [...kept, ...added] }
}
