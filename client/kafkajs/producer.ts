/** `kafka.producer()`: connects, disconnects and begins transactions. */
import type { Cluster } from '../connection/cluster.ts'
import { Producer } from '../producer/producer.ts'
import type { ProducerOptions } from '../producer/producer-settings.ts'
import { check } from './error-mapping.ts'
import { KafkaJSError, KafkaJSNonRetriableError } from './errors.ts'
import { producerEvents } from './events.ts'
import type { FactoryArguments } from './kafka.ts'
import { int32Or } from './options.ts'
import { Partitioners } from './partitioners.ts'
import { MessageSender } from './send.ts'
import { type AdaptedTransaction, adaptTransaction } from './transaction.ts'
import type * as api from './types.ts'

/** A producer with a transactional id may also send outside transactions, for which the client needs a second one. */
interface Connected {
  readonly name: 'connected'
  readonly cluster: Cluster
  readonly plain: Producer
  transactional: Producer | null
  lastTransaction: AdaptedTransaction | 'beginning' | null
}

/** The state reflects the application's last call, even while that call waits for earlier ones. */
type State =
  | Connected
  | { readonly name: 'disconnected' }
  | { readonly name: 'connecting'; readonly done: Promise<Connected> }
  | { readonly name: 'disconnecting' }

export function createProducer(args: FactoryArguments<api.ProducerConfig>): api.Producer {
  const { config, session, memberships } = args
  const { transactionalId, transactionTimeout, createPartitioner = Partitioners.DefaultPartitioner } = config
  const { calls, events, policy } = session
  const requiresIdempotence = Boolean(config.idempotent)
  check(!requiresIdempotence || policy.retries >= 1, 'An idempotent producer needs at least one retry')
  // Without retries, no message can be stored twice.
  const isIdempotent = Boolean(config.idempotent ?? policy.retries >= 1)
  const logger = args.logger.namespace('Producer')
  const messages = new MessageSender(session, createPartitioner())
  let state: State = { name: 'disconnected' }
  /** What the next `disconnect` has to close. */
  let opened: Connected | null = null
  /** Counts the attempts to connect, so that `disconnect` can tell whether one waits behind it. */
  let connects = 0
  /**
   * A `connect` has resolved after the last call of `disconnect`. If they overlapped, as when several callers share the
   * producer, the caller of `connect` still expects to send.
   */
  let isExpected = false

  function connected(): Connected {
    if (state.name === 'disconnecting') throw new KafkaJSNonRetriableError('The producer is disconnecting')
    if (state.name !== 'connected') throw new KafkaJSError('The producer is disconnected')
    return state
  }

  function openProducer(cluster: Cluster, options: ProducerOptions): Producer {
    const retryTimeoutMs = policy.retries === 0 ? 0 : session.outagePolicy.totalMs
    const deliveryTimeoutMs =
      retryTimeoutMs + (policy.retries + 1) * (cluster.settings.requestTimeoutMs + 1_000)
    return new Producer(
      cluster,
      {
        ...options,
        deliveryTimeoutMs,
        waitTimeoutMs: deliveryTimeoutMs,
        createTopics: session.createsTopics,
      },
      // Only brokers limit the size of a message, and the messages of one call keep their order in any case.
      {
        retryTimeoutMs,
        duplicatesMax: policy.retries,
        recordBytesMax: Infinity,
        isIdempotenceOptional: !requiresIdempotence && options.transactionalId === undefined,
      },
    )
  }

  async function open(): Promise<Connected> {
    if (session.cluster?.brokers.hasConnected !== true) await session.connect()
    const { cluster } = session
    check(cluster !== null, 'The producer was disconnected while it was connecting')
    opened ??= {
      name: 'connected',
      cluster,
      // An explicit `idempotent: true` would fail on a cluster that denies a producer id.
      plain: openProducer(cluster, isIdempotent && !requiresIdempotence ? {} : { idempotent: isIdempotent }),
      transactional: null,
      lastTransaction: null,
    }
    return opened
  }

  async function ensureConnected(): Promise<Connected> {
    if (state.name === 'connected') return state
    if (state.name !== 'connecting') {
      connects++
      state = { name: 'connecting', done: calls.run(open) }
    }
    const connecting = state
    try {
      return await connecting.done
    } finally {
      if (state === connecting) state = opened ?? { name: 'disconnected' }
    }
  }

  async function connect(): Promise<void> {
    await ensureConnected()
    isExpected = true
    events.emit('CONNECT')
  }

  /** Messages that were accepted are sent first, and an open transaction is aborted. */
  async function disconnect(): Promise<void> {
    const disconnecting: State = { name: 'disconnecting' }
    const connectsBefore = connects
    state = disconnecting
    isExpected = false
    const drained = messages.drain()
    await calls.disconnect(async () => {
      await drained
      await Promise.all([opened?.plain.close(), opened?.transactional?.close()])
      opened = null
      // A later caller would only open the connections again.
      if (connects === connectsBefore) await session.disconnect()
    })
    if (state === disconnecting) state = { name: 'disconnected' }
    events.emit('DISCONNECT')
  }

  function plainProducer(): Producer | Promise<Producer> {
    const mayConnect = state.name === 'connecting' || (state.name !== 'connected' && isExpected)
    return mayConnect ? ensureConnected().then(({ plain }) => plain) : connected().plain
  }

  async function transaction(): Promise<api.Transaction> {
    check(transactionalId, 'A transaction needs a producer with a transactionalId')
    // In kafkajs a transaction connects by itself.
    if (state.name === 'disconnected') await connect()
    else if (state.name === 'connecting' || (state.name === 'disconnecting' && isExpected))
      await ensureConnected()
    const owner = connected()
    const last = owner.lastTransaction
    check(
      last !== 'beginning' && last?.transaction.isActive() !== true,
      'There is already an ongoing transaction: commit or abort it first',
    )
    owner.lastTransaction = 'beginning'
    try {
      const transactionTimeoutMs = int32Or(transactionTimeout, 60_000, 1)
      owner.transactional ??= openProducer(owner.cluster, { transactionalId, transactionTimeoutMs })
      await last?.release()
      await owner.transactional.initTransactions()
      owner.lastTransaction = adaptTransaction(owner.transactional.transaction(), {
        session,
        messages,
        memberships,
        hasDisconnected: () => state !== owner,
        checkConnected: connected,
      })
      return owner.lastTransaction.transaction
    } catch (error) {
      owner.lastTransaction = last
      throw session.finalError(error)
    }
  }

  return {
    connect,
    disconnect,
    isIdempotent: () => isIdempotent,
    events: producerEvents,
    on: events.on,
    ...messages.senderFor(plainProducer, requiresIdempotence),
    transaction,
    logger: () => logger,
  }
}
