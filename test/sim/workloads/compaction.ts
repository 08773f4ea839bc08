/**
 * A compacted topic as a table, checked by checker/table.ts. Writers put and delete keys, some of them in
 * transactions. Each works on a few keys and then leaves them for good, so that no later write hides what a replica
 * got wrong.
 */

import type { RecordMetadata } from '../../../client/client.ts'
import type { Outcome } from '../checker/history.ts'
import { finalAnomalies, readAnomalies, type TableRead, type TableWrite } from '../checker/table.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, sleep } from '../context.ts'
import type { CompactionPlan } from '../features.ts'
import { compactedJobsTopic } from '../groups/plans.ts'
import { consumerRack } from '../racks.ts'
import type { ReplicaView } from '../replica-views.ts'
import { boundsOf, createTopic } from './probes.ts'
import { clientOf } from './producers.ts'
import { writeTransactions } from './transactional-writer.ts'
import type { Workload } from './workload.ts'

export const compactedTopic = 'table'
export const isCompacted = (topic: string): boolean =>
  topic === compactedTopic || topic === compactedJobsTopic
const table = { topic: compactedTopic, partition: 0 }

/** A write in progress, whose outcome and offset are filled in later. */
type Write = { -readonly [K in keyof TableWrite]: TableWrite[K] }

interface Sender {
  send(record: typeof table & { key: string; value: string | null }): Promise<RecordMetadata>
}

export class CompactionWorkload implements Workload {
  readonly #context: Context
  readonly #plan: CompactionPlan
  readonly #writes: Write[] = []
  readonly #reads: TableRead[] = []

  constructor(context: Context, plan: CompactionPlan) {
    this.#context = context
    this.#plan = plan
  }

  async createTopic(): Promise<string | null> {
    const { segmentBytes, deleteRetentionMs, replicas, configs } = this.#plan
    const client = new ClusterClient(this.#context, 'creator of the table')
    const all = {
      'cleanup.policy': 'compact',
      'min.cleanable.dirty.ratio': '0',
      'segment.bytes': String(segmentBytes),
      'index.interval.bytes': '200',
      'delete.retention.ms': String(deleteRetentionMs),
      ...configs,
    }
    const problem = await createTopic(client, {
      name: compactedTopic,
      numPartitions: 1,
      replicationFactor: replicas,
      assignments: [],
      configs: Object.entries(all).map(([name, value]) => ({ name, value })),
    })
    client.close()
    return problem
  }

  start(): Promise<void>[] {
    const { writers, transactionalWriters } = this.#plan
    return [
      ...Array.from({ length: writers }, (_, i) => this.#write(`writer-${i}`)),
      ...Array.from({ length: transactionalWriters }, (_, i) => this.#transact(`table-transactions-${i}`)),
      this.#readNowAndThen('reader of the table'),
    ]
  }

  async #write(name: string): Promise<void> {
    const context = this.#context
    const random = context.random.fork(name)
    const client = clientOf(context, name)
    const producer = client.producer({ compression: random.chance(0.5) ? 'lz4' : 'none' })
    const write = async (owner: string): Promise<void> => {
      const send = this.#writerOf(owner, 4)
      while (!context.isStopping) {
        const write = await send(producer)
        if (write.offset !== null) write.outcome = 'ok'
        await sleep(context, random.below(20))
      }
    }
    await Promise.all(Array.from({ length: 1 + random.below(3) }, (_, i) => write(`${name}/${i}`)))
    await client.close({ timeoutMs: 500 }).catch(() => {})
  }

  #transact(name: string): Promise<void> {
    const random = this.#context.random.fork(name)
    const send = this.#writerOf(name, 1.5)
    return writeTransactions(this.#context, name, async (transaction) => {
      const writes = await Promise.all(Array.from({ length: 1 + random.below(4) }, () => send(transaction)))
      return (outcome: Outcome) => {
        for (const write of writes) write.outcome = outcome
      }
    })
  }

  /** Returns a function that sends the next write of `owner`. Its offset stays null if it fails. */
  #writerOf(owner: string, writesPerKey: number): (sender: Sender) => Promise<Write> {
    const random = this.#context.random.fork(`${owner} keys`)
    let number = 0
    return async (sender) => {
      const key = `${owner}/${Math.floor(++number / writesPerKey) + random.below(5)}`
      const isTombstone = random.chance(0.3)
      const write: Write = { key, number, isTombstone, outcome: 'info', offset: null }
      this.#writes.push(write)
      const value = isTombstone ? null : String(number).padEnd(random.below(200), '.')
      try {
        write.offset = (await sender.send({ ...table, key, value })).offset
      } catch (error) {
        this.#context.recorder.count(`table ${codeOf(error)}`)
      }
      return write
    }
  }

  async #readNowAndThen(name: string): Promise<void> {
    while (!this.#context.isStopping) {
      await sleep(this.#context, 500)
      const read = await this.#read(name)
      this.#context.recorder.count(typeof read === 'string' ? `table: ${read}` : 'table read')
    }
  }

  /** Reads the topic to its last stable offset. Resolves with the name of the error if that fails. */
  async #read(process: string): Promise<TableRead | string> {
    const records: TableRead['records'][number][] = []
    const read = { process, records }
    this.#reads.push(read)
    const client = clientOf(this.#context, process)
    try {
      const options = {
        from: 'beginning',
        isolation: 'read_committed',
        stopAtEnd: true,
        rack: consumerRack(this.#context, process),
      } as const
      const consumer = client.consumer({ topics: [compactedTopic], ...options })
      consumer.stopAtOpenTransactions()
      for await (const { key, value, offset } of consumer)
        records.push({ offset, key: String(key), number: numberOf(value?.toString() ?? null) })
      return read
    } catch (error) {
      return codeOf(error)
    } finally {
      await client.close({ timeoutMs: 500 }).catch(() => {})
    }
  }

  async check(): Promise<string | null> {
    const before = await boundsOf(this.#context, table)
    if (typeof before === 'string') return before
    const read = await this.#read('the final reader of the table')
    if (typeof read === 'string') return read
    const after = await boundsOf(this.#context, table)
    if (typeof after === 'string') return after
    const anomalies = [
      ...this.#reads.flatMap((one) => [...readAnomalies(this.#writes, one, this.#mayRepeat)]),
      ...finalAnomalies(this.#writes, { ...read, logStart: after.start, mayMissTombstones: true }),
    ]
    for (const anomaly of anomalies) this.#context.recorder.violate(anomaly)
    return null
  }

  *anomaliesOf({ topic, node, start, records }: ReplicaView): Generator<string> {
    if (topic !== compactedTopic) return
    const numbered = records.map(({ offset, key, value }) => ({
      offset,
      key: String(key),
      number: numberOf(value),
    }))
    const read = { process: `n${node}`, records: numbered, logStart: start, mayMissTombstones: false }
    yield* readAnomalies(this.#writes, read, this.#mayRepeat)
    yield* finalAnomalies(this.#writes, read)
  }

  get #mayRepeat(): boolean {
    return this.#context.plan.expiry.producerMs !== null
  }
}

const numberOf = (value: string | null): number | null => (value === null ? null : Number.parseInt(value, 10))
const codeOf = (error: unknown): string => (error as { code?: string }).code ?? String(error)
