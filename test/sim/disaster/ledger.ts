/**
 * Transactions, compaction and groups across a disaster. Each transaction writes to a plain and to a compacted topic,
 * and commits an offset; a consumer group and a share group read along. A recovery may lose any part of what came before
 * it, but:
 *
 * - nothing of a transaction that was aborted or abandoned becomes visible, and none stays open;
 * - the same transactional ids work afterwards, and every replica has what they commit;
 * - both groups get every record that is committed afterwards, also at an offset that is used again.
 */
import type { Client } from '../../../client/client.ts'
import type { Transaction } from '../../../client/transactions/transaction.ts'
import type { Outcome } from '../checker/history.ts'
import { type Context, sleep } from '../context.ts'
import type { ReplicaView } from '../replica-views.ts'
import { tieredConfigs } from '../tiering/configs.ts'
import { compactedTopic } from '../workloads/compaction.ts'
import { clientOf } from '../workloads/producers.ts'
import { textOf } from '../workloads/readers.ts'
import { writeTransactions } from '../workloads/transactional-writer.ts'
import type { Workload } from '../workloads/workload.ts'

const topic = 'ledger'
const writers = ['ledger-0', 'ledger-1']
const groups = ['consumer group', 'share group'] as const
const keysPerWriter = 5
/** How long the groups get to read what is left. */
const drainMs = 5000

type Group = (typeof groups)[number]

interface Entry {
  readonly writer: string
  readonly key: string
  readonly isTombstone: boolean
  readonly isAfterRecovery: boolean
  outcome: Outcome
}

export class Ledger implements Workload {
  readonly #context: Context
  /** The index is the value of a transaction's records, and the offset that it commits. */
  readonly #entries: Entry[] = []
  readonly #read: Record<Group, Set<number>> = { 'consumer group': new Set(), 'share group': new Set() }
  #isRecovered = false

  constructor(context: Context) {
    this.#context = context
  }

  /** Also after the recovery, which may have lost the topics. */
  createTopic(): Promise<string | null> {
    const compacted = { 'cleanup.policy': 'compact', 'segment.bytes': '1024', 'delete.retention.ms': '0' }
    const topics = [
      { name: topic, partitions: 2, replicationFactor: 3, configs: tieredConfigs(this.#context.plan, {}) },
      { name: compactedTopic, partitions: 1, replicationFactor: 3, configs: compacted },
    ]
    return this.#withClient('creator of the ledger', async (client) => {
      const known = (await client.admin().listTopics()).map(({ name }) => name)
      for (const one of topics) if (!known.includes(one.name)) await client.admin().createTopics([one])
      return null
    })
  }

  start(): Promise<void>[] {
    const context = this.#context
    return [...this.#write(), this.#readUntil(() => context.isStopping)]
  }

  /** Only the writers continue, so that the groups return to a log that has grown past their offsets. */
  resume(): Promise<void>[] {
    this.#isRecovered = true
    return this.#write()
  }

  /** Resolves with a writer that has not committed since the recovery, or null. */
  async stalledWriter(): Promise<string | null> {
    const committed = this.#committedAfter().map((number) => this.#entries[number]?.writer)
    return writers.find((writer) => !committed.includes(writer)) ?? null
  }

  /** How many transactions have begun. */
  get size(): number {
    return this.#entries.length
  }

  /** Returns a writer that has committed none of the transactions from this one on, or a group that has read none. */
  stalledSince(first: number): string | null {
    const committed = this.#entries.slice(first).filter(({ outcome }) => outcome === 'ok')
    const writer = writers.find((name) => committed.every((one) => one.writer !== name))
    if (writer !== undefined) return `${writer} commits nothing`
    for (const group of groups) {
      const read = [...this.#read[group]].filter((number) => number >= first)
      const partition = [0, 1].find((index) => read.every((number) => number % 2 !== index))
      if (partition !== undefined) return `the ${group} gets nothing of ${topic}-${partition}`
    }
    return null
  }

  async check(): Promise<string | null> {
    const { clock, recorder } = this.#context
    const endMs = clock.monotonic() + drainMs
    await this.#readUntil(() => this.#unread() === null || clock.monotonic() > endMs)
    return (
      this.#unread() ??
      (await this.#withClient('auditor', async (client) => {
        for (const writer of writers) {
          const [committed] = await client.admin().committedOffsets(writer)
          if (this.#entries[committed?.offset ?? -1]?.outcome === 'fail')
            recorder.violate(`the offset of ${writer} is that of the failed transaction ${committed?.offset}`)
        }
        return null
      }))
    )
  }

  *anomaliesOf(replica: ReplicaView): Generator<string> {
    if (replica.topic !== topic && replica.topic !== compactedTopic) return
    const where = `${replica.topic}-${replica.partition} on n${replica.node}`
    const numbers = replica.records.flatMap(({ value }) => (value === null ? [] : [Number(value)]))
    const failed = numbers.find((number) => this.#entries[number]?.outcome === 'fail')
    if (failed !== undefined) yield `${where} shows the failed transaction ${failed}`
    const latest = new Map(replica.records.map(({ key, value }) => [key, value]))
    for (const number of this.#committedAfter()) {
      const { key, isTombstone } = this.#entries[number] as Entry
      if (replica.topic === topic) {
        if (number % 2 === replica.partition && !numbers.includes(number))
          yield `${where} lacks transaction ${number}, which was committed after the recovery`
      } else if (this.#entries.findLastIndex((one) => one.key === key && one.outcome !== 'fail') === number) {
        const [found, expected] = [latest.get(key) ?? null, isTombstone ? null : `${number}`]
        if (found !== expected) yield `${where} has ${key}=${found} instead of ${expected}`
      }
    }
  }

  #committedAfter(): number[] {
    return this.#entries.flatMap((one, number) => (one.isAfterRecovery && one.outcome === 'ok' ? number : []))
  }

  #unread(): string | null {
    for (const group of groups) {
      const number = this.#committedAfter().find((one) => !this.#read[group].has(one))
      if (number !== undefined) return `the ${group} does not get transaction ${number}`
    }
    return null
  }

  #write(): Promise<void>[] {
    return writers.map((writer) =>
      writeTransactions(this.#context, writer, (transaction) => this.#fill(transaction, writer)),
    )
  }

  async #fill(transaction: Transaction, writer: string): Promise<(outcome: Outcome) => void> {
    const number = this.#entries.length
    const [key, value, isTombstone] = [`${writer}/${number % keysPerWriter}`, `${number}`, number % 3 === 0]
    const entry: Entry = { writer, key, isTombstone, isAfterRecovery: this.#isRecovered, outcome: 'fail' }
    this.#entries.push(entry)
    await Promise.allSettled([
      transaction.send({ topic, partition: number % 2, value }),
      transaction.send({ topic: compactedTopic, key, value: isTombstone ? null : value }),
      transaction.commitOffsets({ groupId: writer, offsets: [{ topic, partition: 0, offset: number }] }),
    ])
    return (outcome) => {
      entry.outcome = outcome
    }
  }

  async #readUntil(isDone: () => boolean): Promise<void> {
    const context = this.#context
    const client = clientOf(context, 'ledger readers')
    const options = { topics: [topic], from: 'beginning' } as const
    const note = (group: Group, value: Buffer | null) => void this.#read[group].add(Number(textOf(value)))
    const consume = async (): Promise<void> => {
      const groupProtocol = 'consumer'
      const settings = { groupId: 'readers', groupProtocol, autoCommitIntervalMs: 100 } as const
      for await (const { value } of client.consumer({ ...options, ...settings, isolation: 'read_committed' }))
        note('consumer group', value)
    }
    const worker = client.shareConsumer({ ...options, groupId: 'workers', discardFailed: true })
    let hasFailed = false
    const readers = [consume(), worker.run(({ value }) => note('share group', value))]
    const reading = Promise.all(readers.map((reader) => reader.catch(() => (hasFailed = true))))
    while (!isDone() && !hasFailed) await sleep(context, 100)
    await client.close({ timeoutMs: 500 }).catch(() => {})
    await reading
    // A long outage ends a reader with an error, after which its application is restarted.
    if (!isDone()) await this.#readUntil(isDone)
  }

  /** Resolves with the result of `work`, or with its error. */
  async #withClient(name: string, work: (client: Client) => Promise<null>): Promise<string | null> {
    const client = clientOf(this.#context, name)
    try {
      return await work(client)
    } catch (error) {
      return String(error)
    } finally {
      await client.close({ timeoutMs: 500 }).catch(() => {})
    }
  }
}
