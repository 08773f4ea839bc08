/** `kafka.producer()` and its transactions. */
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Producer } from '../producer/producer.ts'
import type { ProducerOptions } from '../producer/producer-settings.ts'
import type { Transaction } from '../transactions/transaction.ts'
import { check } from './error-mapping.ts'
import { KafkaJSError, KafkaJSNonRetriableError } from './errors.ts'
import { producerEvents } from './events.ts'
import type { FactoryArguments } from './kafka.ts'
import { flattenOffsets } from './offsets.ts'
import { int32Or } from './options.ts'
import { Partitioners } from './partitioners.ts'
import { MessageSender } from './send.ts'
import type * as api from './types.ts'

/** A producer with a transactional id may also send outside transactions, for which the client needs a second one. */
interface Connected {
  readonly name: 'connected'
  readonly cluster: Cluster
  readonly plain: Producer
  transactional: Producer | null
  hasTransaction: boolean
}

/** As of the application's last call, which may still wait for earlier ones. */
type State =
  | Connected
  | { readonly name: 'disconnected' }
  | { readonly name: 'connecting'; readonly done: Promise<Connected> }
  | { readonly name: 'disconnecting' }

export function createProducer(args: FactoryArguments<api.ProducerConfig>): api.Producer {
  const { config, session, offsetsListeners } = args
  const {
    idempotent = false,
    transactionalId,
    transactionTimeout,
    createPartitioner = Partitioners.DefaultPartitioner,
  } = config
  const { calls, events, policy } = session
  check(!idempotent || policy.retries >= 1, 'An idempotent producer needs at least one retry')
  const logger = args.logger.namespace('Producer')
  const messages = new MessageSender(session, createPartitioner())
  const fail = (error: unknown): Promise<never> => Promise.reject(session.finalError(error))
  let state: State = { name: 'disconnected' }
  /** What the next `disconnect` has to close. */
  let opened: Connected | null = null

  function connected(): Connected {
    if (state.name === 'disconnecting') throw new KafkaJSNonRetriableError('The producer is disconnecting')
    if (state.name !== 'connected') throw new KafkaJSError('The producer is disconnected')
    return state
  }

  function openProducer(cluster: Cluster, options: ProducerOptions): Producer {
    const retryTimeoutMs = policy.totalMs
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
      { retryTimeoutMs, duplicatesMax: policy.retries, recordBytesMax: Infinity, keepsOrder: true },
    )
  }

  async function open(): Promise<Connected> {
    await session.connect()
    const { cluster } = session
    check(cluster !== null, 'The producer was disconnected while it was connecting')
    opened ??= {
      name: 'connected',
      cluster,
      plain: openProducer(cluster, { idempotent: Boolean(idempotent) }),
      transactional: null,
      hasTransaction: false,
    }
    return opened
  }

  async function connect(): Promise<void> {
    const connecting: State =
      state.name === 'connecting' ? state : { name: 'connecting', done: calls.run(open) }
    if (state.name !== 'connected') state = connecting
    try {
      await connecting.done
    } finally {
      if (state === connecting) state = opened ?? { name: 'disconnected' }
    }
    events.emit('CONNECT')
  }

  /** Messages that were accepted are sent first, and an open transaction is aborted. */
  async function disconnect(): Promise<void> {
    const disconnecting: State = { name: 'disconnecting' }
    state = disconnecting
    const drained = messages.drain()
    await calls.disconnect(async () => {
      await drained
      if (opened !== null) {
        await Promise.all([opened.plain.close(), opened.transactional?.close()])
        await awaitUnacknowledged(opened.cluster)
      }
      opened = null
      await session.disconnect()
    })
    if (state === disconnecting) state = { name: 'disconnected' }
    events.emit('DISCONNECT')
  }

  function plainProducer(): Producer | Promise<Producer> {
    return state.name === 'connecting' ? state.done.then(({ plain }) => plain) : connected().plain
  }

  async function transaction(): Promise<api.Transaction> {
    check(transactionalId, 'A transaction needs a producer with a transactionalId')
    // In kafkajs a transaction connects by itself.
    if (state.name === 'disconnected') await connect()
    else if (state.name === 'connecting') await state.done
    const owner = connected()
    check(!owner.hasTransaction, 'There is already an ongoing transaction: commit or abort it first')
    owner.hasTransaction = true
    try {
      const transactionTimeoutMs = int32Or(transactionTimeout, 60_000, 1)
      owner.transactional ??= openProducer(owner.cluster, { transactionalId, transactionTimeoutMs })
      await owner.transactional.initTransactions()
      return adapt(owner, owner.transactional.transaction())
    } catch (error) {
      owner.hasTransaction = false
      return fail(error)
    }
  }

  function adapt(owner: Connected, inner: Transaction): api.Transaction {
    const sent: [groupId: string, offsets: OffsetToCommit[]][] = []
    let isActive = true
    const active = (): Transaction => {
      check(isActive, 'The transaction has ended: begin a new one')
      connected()
      return inner
    }
    /** After a failed commit the transaction stays active, because programs call `abort` next. */
    const end = async (finish: () => Promise<void>): Promise<void> => {
      active()
      const wasOpen = !inner.hasEnded
      try {
        await calls.run(() => messages.drain().then(finish)).catch(fail)
        isActive = false
      } finally {
        if (wasOpen && inner.hasEnded) owner.hasTransaction = false
      }
    }
    return {
      ...messages.senderFor(active, true),
      async sendOffsets({ consumerGroupId: groupId, topics }) {
        const offsets = flattenOffsets(topics)
        active()
        if (offsets.length > 0) await inner.commitOffsets({ groupId, offsets }).catch(fail)
        sent.push([groupId, offsets])
      },
      async commit() {
        await end(() => inner.commit())
        for (const [groupId, offsets] of sent)
          for (const listener of offsetsListeners) listener(groupId, offsets)
      },
      abort: () => end(() => inner.abort()),
      isActive: () => isActive,
    }
  }

  return {
    connect,
    disconnect,
    isIdempotent: () => idempotent,
    events: producerEvents,
    on: events.on,
    ...messages.senderFor(plainProducer, idempotent),
    transaction,
    logger: () => logger,
  }
}

/** Closing a socket discards what it has not written. A response shows that the broker has read the sends with acks 0. */
async function awaitUnacknowledged({ brokers, settings }: Cluster): Promise<void> {
  const unconfirmed = brokers.openConnections.filter((connection) => connection.hasUnconfirmedRequest)
  await Promise.allSettled(
    unconfirmed.map((connection) => connection.request(Metadata, { topics: [] }, settings.requestTimeoutMs)),
  )
}
