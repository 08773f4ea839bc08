/**
 * A seeded model test of the consumer. Members of every kind come and go while brokers fail, their handlers throw, hang
 * and break out of loops, and their serde has outages. The model knows what has been processed, and reports:
 *
 *     unprocessed    an offset is committed, and a record before it is neither processed nor a dead letter
 *     order          a record starts before its predecessor with the same key is done
 *     dead-letter    a record that its handler would accept is a dead letter
 *     shutdown       close resolves while a record that does not hang is in progress
 *     starved        a partition waits although the faults are over
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import {
  type ClientEvents,
  KafkaError,
  type Serde,
  SerdeUnavailable,
  string,
} from '../../../client/client.ts'
import { type Stage, simulated } from '../simulated.ts'

const kinds = ['loop', 'batches', 'partition', 'key'] as const
type Kind = (typeof kinds)[number]

const faults = ['kill', 'restart', 'isolateBroker', 'disconnect', 'dropResponses', 'forceRebalance'] as const
const partitions = 3
const deliveriesMax = 4
const handlerFailure = new Error('failed')
/** How long a record may wait for a member that is busy with another partition. */
const waitMsMax = 20_000

/** A value that ends in '!' makes the handlers of `run` fail every time. */
interface ModelRecord {
  readonly partition: number
  readonly offset: number
  readonly key: string
  readonly value: string
}

interface Member {
  close(): Promise<void>
}

const below = (bound: number): number => Math.floor(Math.random() * bound)
const nameOf = ({ partition, offset }: Pick<ModelRecord, 'partition' | 'offset'>): string =>
  `${partition}/${offset}`

class Model {
  readonly violations: string[] = []
  readonly counts = { threw: 0, hung: 0, left: 0, outages: 0, closed: 0, deadLetters: 0 }
  readonly #stage: Stage
  readonly #groupProtocol: 'classic' | 'consumer'
  /** By partition: the key of each record. */
  readonly #keys: string[][] = Array.from({ length: partitions }, () => [])
  readonly #processed = new Set<string>()
  /** Records that have failed often enough to become dead letters. The end shows whether they did. */
  readonly #hopeless = new Set<string>()
  readonly #mishaps = new Map<string, number>()
  readonly #producer
  #isCalm = false
  #isSerdeDown = false

  constructor(stage: Stage) {
    this.#stage = stage
    this.#groupProtocol = stage.seed % 2 === 0 ? 'classic' : 'consumer'
    this.#producer = stage.client.producer({ deliveryTimeoutMs: 600_000 })
  }

  async run(): Promise<void> {
    const { cluster, stopFaults } = this.#stage
    const slots = kinds.map((kind) => this.#comeAndGo(kind))
    await Promise.all([this.#produce(), this.#interruptSerde()])
    await stopFaults()
    this.#isCalm = true
    await Promise.all(slots)
    for (const kind of ['loop', kinds[1 + below(3)] ?? 'key'] as const) await this.#checkProgress(kind)
    const letters = (await cluster.records('dead')).map(({ headers, value }) => ({
      name: `${headers[1]?.value}/${headers[2]?.value}`,
      value: String(value),
    }))
    this.counts.deadLetters = letters.length
    for (const { name, value } of letters) {
      if (!value.endsWith('!')) this.violations.push(`dead-letter: ${name}`)
      this.#processed.add(name)
    }
    this.#hopeless.clear()
    for (const [partition, { length }] of this.#keys.entries()) this.checkCommit(partition, length)
  }

  checkCommit(partition: number, committed: number): void {
    for (let offset = 0; offset < committed; offset++) {
      if (this.#isDone({ partition, offset })) continue
      this.violations.push(`unprocessed: ${nameOf({ partition, offset })} is below the commit ${committed}`)
      return
    }
  }

  #isDone(record: Pick<ModelRecord, 'partition' | 'offset'>): boolean {
    return this.#processed.has(nameOf(record)) || this.#hopeless.has(nameOf(record))
  }

  #send(partition: number, count: number): Promise<unknown> {
    const keys = this.#keys[partition] ?? []
    const records = Array.from({ length: count }, () => {
      const key = `k${below(4)}`
      return {
        topic: 'jobs',
        partition,
        key,
        value: `${keys.push(key) - 1}${!this.#isCalm && below(40) === 0 ? '!' : ''}`,
      }
    })
    return this.#producer.sendAll(records)
  }

  async #produce(): Promise<void> {
    const sent: Promise<unknown>[] = []
    for (let round = 0; round < 60; round++) {
      sent.push(this.#send(below(partitions), 1 + below(12)))
      await this.#stage.sleep('2s')
    }
    await Promise.all(sent)
  }

  async #interruptSerde(): Promise<void> {
    for (let outage = 0; outage < 6; outage++) {
      await this.#stage.sleep(5_000 + below(15_000))
      this.#isSerdeDown = true
      await this.#stage.sleep('5s')
      this.#isSerdeDown = false
    }
  }

  async #comeAndGo(kind: Kind): Promise<void> {
    while (!this.#isCalm) {
      await this.#stage.sleep(1 + below(15_000))
      const member = this.#start(kind)
      await this.#stage.sleep(5_000 + below(25_000))
      await member.close()
    }
  }

  /** One member has all partitions, and gets more records in the first than it can handle. */
  async #checkProgress(kind: Kind): Promise<void> {
    const { client, sleep } = this.#stage
    const member = this.#start(kind)
    const caughtUp = async (): Promise<void> => {
      for (let waited = 0; waited < 300; waited++) {
        const offsets = await client.admin().committedOffsets('g')
        if (offsets.reduce((sum, { offset }) => sum + offset, 0) === this.#keys.flat().length) return
        await sleep('1s')
      }
      this.violations.push(`starved: a ${kind} member has not caught up`)
    }
    await caughtUp()
    await this.#send(0, 900)
    await sleep('1s')
    const probe = { partition: 1, offset: this.#keys[1]?.length ?? 0 }
    await this.#send(probe.partition, 1)
    await sleep(waitMsMax)
    if (!this.#isDone(probe))
      this.violations.push(`starved: ${nameOf(probe)} waits for a busy ${kind} member`)
    await caughtUp()
    await member.close()
  }

  #start(kind: Kind): Member {
    const value: Serde<string> = {
      ...string,
      deserialize: (bytes) => {
        if (!this.#isSerdeDown) return String(bytes)
        this.counts.outages++
        throw new SerdeUnavailable('the registry is down')
      },
    }
    const client = this.#stage.connect(kind)
    const isRun = kind === 'partition' || kind === 'key'
    const consumer = client.typed({ jobs: { key: string, value } }).consumer({
      ...{ topics: ['jobs'], groupId: 'g', groupProtocol: this.#groupProtocol, from: 'beginning' },
      ...{
        autoCommitIntervalMs: 500,
        rebalanceTimeoutMs: 10_000,
        batchRecordsMax: kind === 'batches' ? 5 : 500,
      },
      ...(this.#groupProtocol === 'classic' && { sessionTimeoutMs: 10_000, heartbeatIntervalMs: 1_000 }),
      ...(isRun && {
        ...{ order: kind, concurrency: 4, handlerTimeoutMs: 3_000, retryDelayMs: 100 },
        deadLetter: { topic: 'dead', deliveriesMax },
      }),
    })
    const inProgress = new Set<string>()
    let isClosed = false
    const readUntilClosed = async (): Promise<void> => {
      while (!isClosed) {
        try {
          if (kind === 'loop') {
            for await (const record of consumer) if (!(await this.#handleInLoop([record], inProgress))) break
          } else {
            for await (const { records } of consumer.batches())
              if (!(await this.#handleInLoop(records, inProgress))) break
          }
        } catch (error) {
          // The next loop continues after a failure of the handler, the serde or a broker.
          if (!(error instanceof KafkaError) && error !== handlerFailure) throw error
        }
        await this.#stage.sleep(100)
      }
    }
    const ended = isRun
      ? consumer.run((record, { signal }) =>
          this.#handleInRun(record, record.deliveryCount, inProgress, signal),
        )
      : readUntilClosed()
    const reported = ended.catch((error: Error) => {
      // A member that starts during a fault may not reach any broker.
      if (this.#isCalm && !isClosed) this.violations.push(`starved: run rejects: ${error.message}`)
    })
    return {
      close: async () => {
        isClosed = true
        await client.close({ timeoutMs: 10_000 })
        this.counts.closed++
        if (inProgress.size > 0) this.violations.push(`shutdown: ${[...inProgress].join()} is in progress`)
        await reported
      },
    }
  }

  /** Returns false to leave the loop. */
  async #handleInLoop(records: readonly ModelRecord[], inProgress: Set<string>): Promise<boolean> {
    let awaited = inProgress
    for (const record of records) {
      const mishap = await this.#begin(record, awaited)
      if (mishap === 'threw') throw handlerFailure
      if (mishap === 'left') return false
      if (mishap === 'hung') {
        await this.#stage.sleep('15s')
        // `close` may have given up on this batch.
        awaited = new Set()
      }
      this.#processed.add(nameOf(record))
    }
    return true
  }

  async #handleInRun(
    record: ModelRecord,
    deliveryCount: number,
    inProgress: Set<string>,
    signal: AbortSignal,
  ): Promise<void> {
    if (record.value.endsWith('!')) {
      this.#checkOrder(record)
      if (deliveryCount >= deliveriesMax) this.#hopeless.add(nameOf(record))
      throw new Error('always')
    }
    const mishap = await this.#begin(record, inProgress)
    if (mishap === null) this.#processed.add(nameOf(record))
    else if (mishap !== 'hung') throw new Error('failed')
    // Half of these return when their signal is aborted, and the others never do.
    else await new Promise((resolve) => below(2) === 0 && signal.addEventListener('abort', resolve))
  }

  /** Works on the record, and chooses what goes wrong: too rarely for a record to become a dead letter. */
  async #begin(record: ModelRecord, inProgress: Set<string>): Promise<'threw' | 'left' | 'hung' | null> {
    const name = nameOf(record)
    this.#checkOrder(record)
    inProgress.add(name)
    await this.#stage.sleep(this.#isCalm ? 30 : 50 + below(400))
    inProgress.delete(name)
    const mishaps = this.#mishaps.get(name) ?? 0
    const mishap = (['threw', 'threw', 'left', 'left', 'hung'] as const)[below(50)]
    if (this.#isCalm || mishap === undefined || mishaps >= deliveriesMax - 2) return null
    this.#mishaps.set(name, mishaps + 1)
    this.counts[mishap]++
    return mishap
  }

  #checkOrder({ partition, offset, key }: ModelRecord): void {
    const previous = offset === 0 ? -1 : (this.#keys[partition]?.lastIndexOf(key, offset - 1) ?? -1)
    if (previous >= 0 && !this.#isDone({ partition, offset: previous }))
      this.violations.push(
        `order: ${nameOf({ partition, offset })} starts before offset ${previous} of ${key}`,
      )
  }
}

export function runModel(seed: number) {
  const options = {
    nodes: 3,
    topics: [{ name: 'jobs', partitions }, 'dead'],
    faults,
    seed,
    timeLimit: '40m',
  } as const
  return simulated(options, async (stage) => {
    const model = new Model(stage)
    const onCommit = (message: unknown): void => {
      for (const { partition, offset } of (message as ClientEvents['committed']).offsets)
        model.checkCommit(partition, offset)
    }
    subscribe('lograft:client:committed', onCommit)
    await model.run().finally(() => unsubscribe('lograft:client:committed', onCommit))
    return { violations: model.violations, counts: model.counts }
  })
}
