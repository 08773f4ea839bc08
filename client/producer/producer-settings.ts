/**
 * The settings of a producer and their defaults. Comments give Kafka's name of a setting where there is one.
 */
import { type Codec, codecs } from '../../src/records/codecs.ts'
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument } from '../base/errors.ts'
import { checkOptions, checkTypes } from '../base/options.ts'
import { type ClientSettings, checkMinimum, toInt32Timeout, withoutUndefined } from '../base/settings.ts'
import type { Partitioner } from './partitioner.ts'
import { requestOverheadBytes } from './produce-request.ts'

export interface ProducerOptions {
  /**
   * What a send waits for: 'all' (the record is committed), 1 (the leader has written it) or 0 (it has left the
   * process). lograft commits on a majority of the replicas, and Kafka on all in-sync replicas. With 0, a record that the broker rejects
   * is lost, and the client can only log that the connection was closed.
   */
  readonly acks?: 0 | 1 | 'all'
  /**
   * enable.idempotence: retries store no record twice. On by default with acks 'all', which it requires. Without it, a
   * retry may store a record twice, and after later ones unless `inFlightMax` is 1.
   */
  readonly idempotent?: boolean
  /**
   * transactional.id: names this producer across restarts, for `transaction()`. A new producer with the same
   * name takes over, and its predecessor's open transaction is aborted.
   */
  readonly transactionalId?: string
  /**
   * transaction.timeout.ms: the coordinator aborts a transaction that is open for longer. On a cluster whose
   * `transaction.version` is 1, the producer then gets ProducerFenced.
   */
  readonly transactionTimeoutMs?: number
  /** compression.type: 'none', 'gzip', 'snappy', 'lz4' or 'zstd'. */
  readonly compression?: Codec
  /** compression.TYPE.level, for gzip and zstd. Defaults to that of the codec. */
  readonly compressionLevel?: number
  /**
   * batch.size: the largest batch, before compression. Batches grow to this size only while their broker is
   * busy. Those with delayed records grow to 64 KiB at most.
   */
  readonly batchBytesMax?: number
  /**
   * linger.ms: how long a batch waits for more records. With 0 it is sent at the end of the event loop's turn, or as
   * soon as a request in flight completes. It counts towards `deliveryTimeoutMs`.
   */
  readonly lingerMs?: number
  /**
   * max.request.size: the largest request, before compression. It also limits batches, and the size of a single
   * record. Only a record within a few hundred bytes of the limit makes a larger request.
   */
  readonly requestBytesMax?: number
  /** buffer.memory: the bytes of records that are accepted and not acknowledged. Further records wait. */
  readonly bufferBytesMax?: number
  /** The number of records that may wait for space in the buffer. Further ones fail with BUFFER_EXHAUSTED. */
  readonly waitingMax?: number
  /** max.block.ms: how long a record may wait for space in the buffer or for the metadata of its topic. */
  readonly waitTimeoutMs?: number
  /**
   * delivery.timeout.ms: how long a record may take from its batch to its acknowledgement, all retries included. That
   * includes waiting for a leader or for the producer's id.
   */
  readonly deliveryTimeoutMs?: number
  /** request.timeout.ms: defaults to that of the client. */
  readonly requestTimeoutMs?: number
  /** max.in.flight.requests.per.connection: also applies to each partition. At most 5 when idempotent. */
  readonly inFlightMax?: number
  /**
   * Ask brokers to create missing topics, which they do if auto.create.topics.enable is set. When a topic disappears
   * under the producer, its records wait for `topicTimeoutMs`. Then the producer creates the topic, or else waits for
   * it until `deliveryTimeoutMs`. Records for a partition that the new topic lacks fail with
   * UNKNOWN_TOPIC_OR_PARTITION.
   */
  readonly createTopics?: boolean
  /**
   * Gets `{ topic, key, partitions }`, with the key's bytes. Returns the record's partition, or null for the default, which is that of Java's client and kafkajs 2: murmur2
   * of the key, or sticky without a key.
   */
  readonly partitioner?: Partitioner
}

/** What only other APIs on top of the producer set, as the adapter for kafkajs does. */
export interface ProducerTuning {
  /** A batch fails with the first error that it meets this long after an earlier one. */
  readonly retryTimeoutMs: number
  /** Without idempotence, how often a batch is sent again that may have been stored. Each time may add a copy. */
  readonly duplicatesMax: number
  /** The size of a single record. */
  readonly recordBytesMax: number
  /**
   * Batches may go without idempotence: those with other acks than -1, and all if the cluster denies a producer id. A
   * partition then has one batch in flight, so that a retry cannot change the order.
   */
  readonly isIdempotenceOptional: boolean
}

export interface ProducerSettings
  extends ProducerTuning,
    Required<Omit<ProducerOptions, 'acks' | 'compressionLevel' | 'partitioner' | 'transactionalId'>> {
  readonly acks: 0 | 1 | -1
  /** What `requestBytesMax` leaves for the batches of a request and their overhead. */
  readonly payloadBytesMax: number
  readonly compressionLevel: number | undefined
  readonly partitioner: Partitioner | undefined
  readonly transactionalId: string | null
}

/** Brokers recognize a duplicate among the last five batches of a producer only. */
const idempotentInFlightMax = 5

/** @throws InvalidArgument naming the setting */
export function producerSettingsOf(
  options: ProducerOptions,
  { clientId, requestTimeoutMs }: ClientSettings,
): ProducerSettings {
  const acks = options.acks ?? 'all'
  const defaults = {
    idempotent: acks === 'all',
    transactionalId: null,
    transactionTimeoutMs: 60_000,
    compression: 'none' as const,
    batchBytesMax: 1_000_000,
    lingerMs: 0,
    requestBytesMax: 1024 * 1024,
    bufferBytesMax: 32 * 1024 * 1024,
    waitingMax: 1_000_000,
    waitTimeoutMs: 60_000,
    deliveryTimeoutMs: 120_000,
    requestTimeoutMs,
    inFlightMax: 5,
    createTopics: true,
    compressionLevel: undefined,
    partitioner: undefined,
  }
  checkOptions('producer', options, [...Object.keys(defaults), 'acks'])
  checkTypes(defaults, options)
  const settings: Omit<ProducerSettings, 'payloadBytesMax'> = {
    ...defaults,
    ...withoutUndefined(options),
    retryTimeoutMs: Infinity,
    duplicatesMax: Infinity,
    recordBytesMax: options.requestBytesMax ?? defaults.requestBytesMax,
    isIdempotenceOptional: false,
    acks: acks === 'all' ? -1 : acks,
    requestTimeoutMs: toInt32Timeout(options.requestTimeoutMs ?? requestTimeoutMs),
  }
  if (![0, 1, 'all'].includes(acks))
    throw new InvalidArgument(`acks must be 0, 1 or 'all', not ${describeValue(acks)}`)
  if (!codecs.includes(settings.compression)) {
    throw new InvalidArgument(`compression must be one of ${codecs.join(', ')}, not ${settings.compression}`)
  }
  const { compressionLevel: level = -1 } = settings
  // zstd takes any level, and the other codecs have only one.
  if (settings.compression === 'gzip' && (!Number.isInteger(level) || level < -1 || level > 9))
    throw new InvalidArgument(`compressionLevel of gzip must be from -1 to 9, not ${describeValue(level)}`)
  if (settings.idempotent && acks !== 'all') throw new InvalidArgument("idempotent needs acks 'all'")
  const { transactionalId } = settings
  if (transactionalId !== null && (typeof transactionalId !== 'string' || transactionalId === ''))
    throw new InvalidArgument(`transactionalId must be a name, not ${describeValue(transactionalId)}`)
  if (transactionalId !== null && !settings.idempotent)
    throw new InvalidArgument("transactionalId needs acks 'all' and an idempotent producer")
  if (settings.idempotent && settings.inFlightMax > idempotentInFlightMax) {
    throw new InvalidArgument(`inFlightMax must be at most ${idempotentInFlightMax} when idempotent`)
  }
  for (const name of [
    'batchBytesMax',
    'requestBytesMax',
    'bufferBytesMax',
    'inFlightMax',
    'transactionTimeoutMs',
  ] as const) {
    checkMinimum(name, settings[name], 1)
  }
  const durations = [
    'lingerMs',
    'waitingMax',
    'waitTimeoutMs',
    'deliveryTimeoutMs',
    'requestTimeoutMs',
  ] as const
  for (const name of durations) checkMinimum(name, settings[name], 0)
  const payloadBytesMax = settings.requestBytesMax - requestOverheadBytes(clientId, transactionalId)
  return { ...settings, payloadBytesMax }
}
