/**
 * Transactional producers and read_committed consumers, with a topic of their own. Producers with the same
 * transactional id fence each other, and some end in the middle of a transaction. They run in the simulation and
 * against real brokers (test/nemesis).
 */
import { ProducerFenced, TransactionAborted } from '../../../client/base/errors.ts'
import { partitionName } from '../../../client/base/partition.ts'
import type { Client } from '../../../client/client.ts'
import type { Transaction } from '../../../client/transactions/transaction.ts'
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { Outcome } from '../checker/history.ts'
import {
  type CommittedRead,
  type OffsetRead,
  type TransactionOperation,
  type TransactionWrite,
  transactionAnomalies,
} from '../checker/transactions.ts'
import type { TransactionsPlan } from '../plan.ts'
import { textOf } from './readers.ts'

const topic = 'transactional'
/** A transaction whose producer is gone is aborted after this time. */
const transactionTimeoutMs = 3000
const commitsMax = 5

/** An open transaction, and where its producer has committed one before. */
export interface StaleMarkers {
  readonly producerId: number
  readonly producerEpoch: number
  readonly topic: string
  readonly partition: number
  readonly group: string
  /** Otherwise they are delayed duplicates from the current coordinator. */
  readonly isFromDeposed: boolean
}

/** One start of a producer. */
interface Session {
  readonly process: string
  readonly transactionalId: string
  readonly client: Client
  /** Set once it has committed records in this partition together with an offset. */
  marked?: { readonly producerId: number; readonly partition: number }
}

export interface TransactionContext {
  /** Set when the workload is to end. */
  readonly isStopping: boolean
  /** Further configs of the topic. */
  readonly topicConfigs?: { readonly [name: string]: string }
  client(name: string): Client
  random(name: string): Pick<SeededRandom, 'below' | 'chance'>
  sleep(ms: number): Promise<void>
  /** Resolves with the end offset for consumers of an isolation level, or with the name of the error. */
  endOffset(topic: string, partition: number, isolationLevel: 0 | 1): Promise<number | string>
  sendStaleMarkers?(stale: StaleMarkers): Promise<void>
  /** The rack of a consumer. */
  rackOf?(name: string): string
  count(event: string): void
  trace(line: string): void
  violate(what: string): void
}

export class TransactionWorkload {
  readonly #context: TransactionContext
  readonly #plan: TransactionsPlan
  readonly #transactions: TransactionOperation[] = []
  readonly #reads: CommittedRead[] = []
  readonly #offsetReads: OffsetRead[] = []
  /** Orders what producers and consumers do. */
  #sequence = 0
  #number = 0

  constructor(context: TransactionContext, plan: TransactionsPlan) {
    this.#context = context
    this.#plan = plan
  }

  /** Resolves with the error, or null. */
  async createTopic(): Promise<string | null> {
    const { partitions, replicas } = this.#plan
    const client = this.#context.client('creator of transactions')
    try {
      const configs = { 'segment.bytes': '1024', ...this.#context.topicConfigs }
      await client.admin().createTopics([{ name: topic, partitions, replicationFactor: replicas, configs }])
      return null
    } catch (error) {
      const code = codeOf(error)
      return code === 'TOPIC_ALREADY_EXISTS' ? null : code
    } finally {
      await client.close({ timeoutMs: 500 }).catch(() => {})
    }
  }

  start(): Promise<void>[] {
    const { producers, transactionalIds, consumers } = this.#plan
    const names = (count: number, prefix: string) => Array.from({ length: count }, (_, i) => `${prefix}-${i}`)
    return [
      ...names(producers, 'transactional').map((name, i) =>
        this.#produce(name, `id-${i % transactionalIds}`),
      ),
      ...names(consumers, 'committed').map((name) => this.#consume(name)),
    ]
  }

  /** A producer that is fenced, or does not know what has become of a transaction, starts again. */
  async #produce(name: string, transactionalId: string): Promise<void> {
    const context = this.#context
    const random = context.random(name)
    for (let start = 1; !context.isStopping; start++) {
      const process = `${name}.${start}`
      const client = context.client(process)
      const producer = client.producer({
        transactionalId,
        transactionTimeoutMs,
        lingerMs: random.below(2) * 5,
      })
      try {
        await producer.initTransactions()
        const session = { process, transactionalId, client }
        let mayContinue = true
        while (mayContinue && !context.isStopping) {
          mayContinue = await this.#transact(session, producer.transaction(), random)
          await context.sleep(random.below(50))
        }
      } catch (error) {
        context.count(`transactional producer ${codeOf(error)}`)
      }
      // Its connections are cut, so that it cannot abort its transaction.
      void client.close({ timeoutMs: 0 }).catch(() => {})
      await context.sleep(random.below(1000))
    }
  }

  /** Resolves with whether the producer can begin another transaction. */
  async #transact(
    session: Session,
    transaction: Transaction,
    random: Pick<SeededRandom, 'below' | 'chance'>,
  ): Promise<boolean> {
    const context = this.#context
    const { process, transactionalId: group, client } = session
    const number = ++this.#number
    let partition = 0
    const writes: TransactionWrite[] = []
    for (let left = 1 + random.below(4); left > 0; left--) {
      partition = random.below(this.#plan.partitions)
      const value = `x${number}/${left}`
      writes.push({ key: partitionName({ topic, partition }), value })
      void transaction.send({ topic, partition, value: value.padEnd(value.length + random.below(100), '.') })
      if (random.chance(0.3)) await context.sleep(random.below(60))
    }
    const hasOffset = random.chance(0.4)
    let producerId: number | null = null
    if (hasOffset) {
      const offsets = [{ topic, partition: 0, offset: number }]
      producerId = await transaction
        .commitOffsets({ groupId: group, offsets })
        .then(() => this.#disturb(session, random.chance(0.5)))
        .catch(() => null)
    }
    const decision = random.below(10)
    const commitBegan = decision < 7 ? ++this.#sequence : Infinity
    let end: Outcome | 'fenced' = 'fail'
    if (decision < 7) end = await this.#commit(transaction)
    else if (decision < 9) await transaction.abort().catch(() => {})
    const outcome = end === 'fenced' ? 'fail' : end
    context.count(`transaction ${outcome}`)
    context.trace(`${process} transaction ${number} ${outcome}`)
    const offset = hasOffset ? number : null
    this.#transactions.push({ process, outcome, writes, commitBegan, group, offset })
    if (end === 'ok' && producerId !== null) session.marked = { producerId, partition }
    if (outcome === 'fail' && hasOffset) {
      // The next commit would hide an offset that counts by mistake.
      const [read] = await client
        .admin()
        .committedOffsets(group)
        .catch(() => [])
      if (read !== undefined) this.#offsetReads.push({ group, offset: read.offset })
    }
    return (end === 'ok' || end === 'fail') && decision < 9
  }

  /** Sends stale markers into the open transaction, which has a pending offset. Resolves with its producer id. */
  async #disturb(
    { client, transactionalId: group, marked }: Session,
    isFromDeposed: boolean,
  ): Promise<number | null> {
    const context = this.#context
    if (context.sendStaleMarkers === undefined) return null
    const { state, producerId, producerEpoch } = await client.admin().describeTransaction(group)
    // In any other state the epoch may be that of the real marker, which is not stale.
    if (state !== 'Ongoing') return null
    if (marked?.producerId === producerId) {
      await context.sendStaleMarkers({ ...marked, producerEpoch, topic, group, isFromDeposed })
    }
    return producerId
  }

  async #commit(transaction: Transaction): Promise<Outcome | 'fenced'> {
    for (let attempt = 1; attempt <= commitsMax; attempt++) {
      try {
        await transaction.commit()
        return 'ok'
      } catch (error) {
        this.#context.count(`commit ${codeOf(error)}`)
        if (error instanceof ProducerFenced) return 'fenced'
        if (error instanceof TransactionAborted) return 'fail'
      }
    }
    return 'info'
  }

  async #consume(name: string): Promise<void> {
    const context = this.#context
    for (let start = 1; !context.isStopping; start++) {
      const process = `${name}.${start}`
      const client = context.client(process)
      const reading = this.#read(client, process, false)
      let hasEnded = false
      void reading.then(() => {
        hasEnded = true
      })
      while (!hasEnded && !context.isStopping) await context.sleep(100)
      await client.close({ timeoutMs: 500 }).catch(() => {})
      this.#reads.push(...(await reading).values())
    }
  }

  /** Reads from the beginning until the client is closed or fails; with `stopAtEnd`, all there is. */
  async #read(client: Client, process: string, stopAtEnd: boolean): Promise<Map<string, CommittedRead>> {
    const context = this.#context
    const reads = new Map<string, CommittedRead & { records: CommittedRead['records'][number][] }>()
    const consumer = client.consumer({
      topics: [topic],
      from: 'beginning',
      isolation: 'read_committed',
      stopAtEnd,
      fetchWaitMs: 100,
      rack: context.rackOf?.(process) ?? '',
      onTruncated: ({ partition }) => context.violate(`${process}: ${topic}-${partition} was truncated`),
    })
    consumer.stopAtOpenTransactions()
    try {
      for await (const batch of consumer.batches()) {
        const key = partitionName(batch)
        const read = reads.get(key) ?? { process, key, records: [] }
        reads.set(key, read)
        const ended = ++this.#sequence
        for (const { offset, value } of batch.records)
          read.records.push({ offset, value: textOf(value), ended })
        context.trace(`${process} read ${batch.records.length} of ${key}`)
      }
    } catch (error) {
      context.count(`committed consumer ${codeOf(error)}`)
      if (stopAtEnd) throw error
    }
    return reads
  }

  /**
   * Reads all that counts and reports anomalies. Resolves with what prevents that: a transaction that is not
   * decided, or an error.
   */
  async check(): Promise<string | null> {
    const context = this.#context
    const undecided = await this.#undecided()
    if (undecided !== null) return undecided
    const client = context.client('final consumer')
    try {
      // A transaction without records holds no last stable offset back, and yet its markers are still to come.
      const listed = await client.admin().listTransactions()
      const incomplete = listed.find(({ state }) => state === 'Ongoing' || state.startsWith('Prepare'))
      if (incomplete !== undefined) return `${incomplete.transactionalId} is in state ${incomplete.state}`
      const final = new Map<string, CommittedRead['records']>()
      for (const [key, { records }] of await this.#read(client, 'final', true)) final.set(key, records)
      const offsets = new Map<string, number>()
      for (let i = 0; i < this.#plan.transactionalIds; i++) {
        const [committed] = await client.admin().committedOffsets(`id-${i}`)
        offsets.set(`id-${i}`, committed?.offset ?? -1)
      }
      const history = {
        transactions: this.#transactions,
        reads: this.#reads,
        final,
        offsets,
        offsetReads: this.#offsetReads,
      }
      for (const anomaly of transactionAnomalies(history)) context.violate(anomaly)
      return null
    } catch (error) {
      return codeOf(error)
    } finally {
      await client.close({ timeoutMs: 500 }).catch(() => {})
    }
  }

  /** The last stable offset must reach the high watermark, because no producer is left. */
  async #undecided(): Promise<string | null> {
    for (let partition = 0; partition < this.#plan.partitions; partition++) {
      const decided = await this.#context.endOffset(topic, partition, 1)
      const end = await this.#context.endOffset(topic, partition, 0)
      if (decided !== end) return `${topic}-${partition} is decided up to ${decided}, and ends at ${end}`
      if (typeof end === 'string') return `the end of ${topic}-${partition}: ${end}`
    }
    return null
  }
}

function codeOf(error: unknown): string {
  return (error as { code?: string }).code ?? String(error)
}
