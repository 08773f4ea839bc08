/** Runs a generated producer program with one library, in virtual time. */
import type { Producer, Sender } from 'kafkajs'
import { adapter, type Library } from '../libraries.ts'
import { type KafkaStage, simulatedWith, withSynchronousGzip } from '../simulated-kafka.ts'
import type { Fault, ProducerProgram, Send, Transact } from './producer-program.ts'

export interface ProducerOutcome {
  /** Describes each committed message and offset. Those of a transaction that the program aborts contain 'abort'. */
  readonly stored: readonly string[]
  /** The errors of the calls that were rejected, except those that an `abort` has cancelled. */
  readonly errors: readonly string[]
}

/** Some calls of kafkajs never settle after an outage. */
const callMsMax = 60_000

export async function executeProducer(
  library: Library,
  program: ProducerProgram,
  seed: number,
): Promise<ProducerOutcome> {
  const topics = [{ name: 'jobs', partitions: 3 }]
  return await withSynchronousGzip(library, () =>
    simulatedWith(library, { seed, topics }, (stage) => new Execution(stage, program).run()),
  )
}

class Execution {
  readonly #stage: KafkaStage
  readonly #program: ProducerProgram
  readonly #producer: Producer
  readonly #startedAt = Date.now()
  readonly #calls: Promise<unknown>[] = []
  readonly #errors: string[] = []
  readonly #groups: string[] = []
  #outage = Promise.resolve()

  constructor(stage: KafkaStage, program: ProducerProgram) {
    this.#stage = stage
    this.#program = program
    this.#producer = stage.kafka.producer({
      transactionalId: 'id',
      ...(program.idempotent && { idempotent: true }),
      createPartitioner: stage.library.Partitioners[program.partitioner],
    })
  }

  async run(): Promise<ProducerOutcome> {
    const producer = this.#producer
    await producer.connect()
    for (const [i, step] of this.#program.steps.entries()) {
      if (step.kind === 'send') await this.#send(producer, step, `send-${i}`)
      else if (step.kind === 'transaction') await this.#call(true, this.#transact(step, `${step.end}-${i}`))
      else if (step.kind === 'reconnect') {
        await this.#call(step.isAwaited, producer.disconnect())
        await this.#call(step.isAwaited, producer.connect())
      } else await this.#inject(step)
    }
    await Promise.all([...this.#calls, this.#outage])
    // The markers of the last transaction are written after its response.
    await this.#stage.sleep(2_000)
    const errors = this.#errors.filter((error) => !error.endsWith('the transaction was aborted'))
    return { stored: await this.#describeStored(), errors }
  }

  /** Returns null for a call that is not awaited. */
  #call(isAwaited: boolean, outcome: Promise<unknown>): Promise<unknown> | null {
    const expired = this.#stage.sleep(callMsMax).then(() => Promise.reject(new Error('the call hangs')))
    const settled = Promise.race([outcome, expired]).catch((error: unknown) =>
      this.#errors.push(String(error)),
    )
    this.#calls.push(settled)
    return isAwaited ? settled : null
  }

  #send(sender: Sender, step: Send, name: string): Promise<unknown> | null {
    const topicMessages = step.topics.map((topic, i) => ({
      topic,
      messages: step.messages
        // A topic that a send creates has only partition 0.
        .filter(({ partition }) => topic === 'jobs' || partition !== 1)
        .map((message, j) => ({ ...message, headers: { ...message.headers, [`${name}.${i}.${j}`]: '' } })),
    }))
    const compression = Number(step.isCompressed)
    const only = topicMessages.length === 1 ? topicMessages[0] : undefined
    const sent = only
      ? sender.send({ ...only, compression })
      : sender.sendBatch({ topicMessages, compression })
    return this.#call(step.isAwaited, sent)
  }

  async #transact({ steps, end, isAwaited }: Transact, name: string): Promise<void> {
    const transaction = await this.#producer.transaction()
    for (const [i, step] of steps.entries()) {
      const id = `${name}.${i}`
      if (step.kind === 'send') await this.#send(transaction, step, id)
      else if (step.kind === 'sendOffsets') {
        this.#groups.push(id)
        const topics = [{ topic: 'jobs', partitions: [{ partition: 0, offset: `${i}` }] }]
        await this.#call(step.isAwaited, transaction.sendOffsets({ consumerGroupId: id, topics }))
      } else await this.#inject(step)
    }
    await this.#call(isAwaited, transaction[end]())
  }

  async #inject(fault: Fault): Promise<unknown> {
    const { cluster, outage, sleep } = this.#stage
    switch (fault.kind) {
      case 'wait':
        return sleep(fault.ms)
      case 'outage':
        await this.#outage
        this.#outage = outage(fault.ms)
        return
      case 'loseResponse':
        return cluster.faults.dropResponses({ api: fault.api, times: 1 })
      case 'refuse': {
        const error = fault.api === 'Produce' ? 'NOT_LEADER_OR_FOLLOWER' : 'NOT_COORDINATOR'
        return cluster.faults.failRequests({ api: fault.api, error, times: 1 })
      }
    }
  }

  async #describeStored(): Promise<string[]> {
    const admin = this.#stage.kafkaWith({}, adapter).admin()
    const stored: unknown[] = []
    for (const topic of (await admin.listTopics()).filter((name) => !name.startsWith('_'))) {
      const records = await this.#stage.cluster.records(topic, { isolation: 'read_committed' })
      for (const { partition, key, value, headers, timestamp } of records)
        stored.push([topic, partition, key, value, headers, timestamp < this.#startedAt ? timestamp : 'now'])
    }
    for (const groupId of this.#groups)
      for (const { partitions } of await admin.fetchOffsets({ groupId })) stored.push([groupId, partitions])
    return stored.map((one) => JSON.stringify(one))
  }
}
