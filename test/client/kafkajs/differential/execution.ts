/** Runs a generated program with one library, in virtual time. */
import { gunzipSync } from 'node:zlib'
import type { Consumer, ConsumerRunConfig, KafkaMessage, PartitionAssigner } from 'kafkajs'
import type { Library } from '../libraries.ts'
import { type KafkaStage, simulatedWith } from '../simulated-kafka.ts'
import { backlog, type Program, partitions, type Step } from './program.ts'

const [topic, groupId] = ['jobs', 'workers']
/** A program has ended after this long without a new message or a planned error. It exceeds the retries and a rebalance. */
const quietMs = 45_000

/** Resolves with a description of each message that a handler has finished. */
export async function execute(library: Library, program: Program, seed: number): Promise<Set<string>> {
  const { CompressionCodecs: codecs, CompressionTypes: types } = library
  const builtIn = codecs[types.GZIP]
  try {
    return await simulatedWith(library, { seed, topics: [{ name: topic, partitions }] }, (stage) => {
      const execution = new Execution(stage, program)
      codecs[types.GZIP] = () => ({ decompress: async (bytes: Buffer) => execution.decompress(bytes) })
      return execution.run()
    })
  } finally {
    codecs[types.GZIP] = builtIn
  }
}

class Execution {
  readonly #stage: KafkaStage
  readonly #program: Program
  readonly #members: Consumer[] = []
  readonly #processed = new Set<string>()
  /** How many of its next calls each of these fails. */
  readonly #failures = { handler: 0, codec: 0, assigner: 0 }
  #hangMs = 0
  #sent = 0
  #activeAt = 0

  constructor(stage: KafkaStage, program: Program) {
    this.#stage = stage
    this.#program = program
  }

  async run(): Promise<Set<string>> {
    const { sleep } = this.#stage
    await this.#send(backlog)
    await this.#prepareOffsets()
    await this.#join()
    for (const { afterMs, step } of this.#program.steps) {
      await sleep(afterMs)
      await this.#perform(step)
    }
    await this.#send(2)
    this.#activeAt = Date.now()
    while (this.#processed.size < this.#sent && Date.now() - this.#activeAt < quietMs) await sleep(500)
    return this.#processed
  }

  decompress(bytes: Buffer): Buffer {
    this.#mayFail('codec')
    return gunzipSync(bytes)
  }

  #mayFail(where: 'handler' | 'codec' | 'assigner'): void {
    if (this.#failures[where]-- <= 0) return
    this.#activeAt = Date.now()
    throw new Error(`the ${where} is busy`)
  }

  async #send(count: number): Promise<void> {
    const records = Array.from({ length: count * partitions }, (_, i) => {
      const id = `${this.#sent++}`
      return { topic, partition: i % partitions, key: id, value: id.padEnd(200), headers: { id } }
    })
    await this.#stage.client.producer({ compression: 'gzip' }).sendAll(records)
  }

  async #prepareOffsets(): Promise<void> {
    const { offsets } = this.#program
    if (offsets === 'none') return
    const admin = this.#stage.kafka.admin()
    await admin.connect()
    const [{ partitions: unset = [] } = {}] = await admin.fetchOffsets({ groupId: 'other', topics: [topic] })
    const middle = unset.map(({ partition }) => ({ partition, offset: `${backlog / 2}` }))
    await admin.setOffsets({ groupId, topic, partitions: offsets === 'copied' ? unset : middle })
    if (offsets === 'reset') await admin.resetOffsets({ groupId, topic, earliest: false })
    await admin.disconnect()
  }

  /** Returns null for a call that is not awaited. Awaiting that still takes a microtask, in which no I/O completes. */
  #call(name: string, outcome: Promise<unknown>): Promise<unknown> | null {
    const settled = outcome.catch(() => {})
    return this.#program.unawaited.includes(name) ? null : settled
  }

  async #join(): Promise<void> {
    const { kafkaWith, library } = this.#stage
    const assigner: PartitionAssigner = (args) => {
      const inner = library.PartitionAssigners.roundRobin(args)
      return {
        ...inner,
        assign: (group) => {
          this.#mayFail('assigner')
          return inner.assign(group)
        },
      }
    }
    const consumer = kafkaWith(this.#program.kafka).consumer({
      groupId,
      sessionTimeout: 10_000,
      rebalanceTimeout: 12_000,
      heartbeatInterval: 1_000,
      maxWaitTimeInMs: 1_000,
      partitionAssigners: [assigner],
      ...this.#program.consumer,
    })
    this.#members.push(consumer)
    await this.#start(consumer)
  }

  async #start(consumer: Consumer): Promise<void> {
    const topics = [this.#program.subscription === 'name' ? topic : /^job/]
    await this.#call('connect', consumer.connect())
    await this.#call('subscribe', consumer.subscribe({ topics, fromBeginning: true }))
    await this.#call('run', consumer.run(this.#runConfig(consumer)))
  }

  #runConfig(consumer: Consumer): ConsumerRunConfig {
    const { handler, commits, concurrency, heartbeats } = this.#program
    const config = {
      autoCommit: commits !== 'manual',
      autoCommitThreshold: commits === 'threshold' ? 3 : null,
      partitionsConsumedConcurrently: concurrency,
    }
    if (handler === 'eachMessage')
      return {
        ...config,
        eachMessage: ({ partition, message }) => this.#process(consumer, partition, message),
      }
    return {
      ...config,
      eachBatchAutoResolve: handler === 'eachBatch',
      eachBatch: async (payload) => {
        for (const message of payload.batch.messages) {
          if (!payload.isRunning() || payload.isStale()) return
          await this.#process(consumer, payload.batch.partition, message)
          payload.resolveOffset(message.offset)
          await payload.commitOffsetsIfNecessary()
          if (heartbeats) await payload.heartbeat()
        }
      },
    }
  }

  async #process(consumer: Consumer, partition: number, message: KafkaMessage): Promise<void> {
    const { messageMs, commits, unawaited } = this.#program
    const { offset, key, value, headers } = message
    const ms = messageMs + this.#hangMs
    this.#hangMs = 0
    await this.#stage.sleep(ms)
    this.#mayFail('handler')
    const description = `${partition}@${offset} ${key} ${headers?.id} ${value}`.trim()
    if (!this.#processed.has(description)) this.#activeAt = Date.now()
    this.#processed.add(description)
    if (commits !== 'manual') return
    const committed = consumer.commitOffsets([{ topic, partition, offset: `${Number(offset) + 1}` }])
    if (unawaited.includes('commitOffsets')) committed.catch(() => {})
    else await committed
  }

  /** A member refuses these calls between a crash and its restart, so they are repeated. */
  async #tellAll(call: (member: Consumer) => void): Promise<void> {
    for (const member of this.#members) {
      for (let ms = 0; ms < quietMs; ms += 100) {
        try {
          call(member)
          break
        } catch (error) {
          if (!String(error).includes('was not initialized')) throw error
          await this.#stage.sleep(100)
        }
      }
    }
  }

  async #perform(step: Step): Promise<unknown> {
    const { cluster, outage, sleep } = this.#stage
    const first = this.#members[0] as Consumer
    switch (step.kind) {
      case 'send':
        return this.#send(4)
      case 'rebalance':
      case 'evict':
        return cluster.faults.forceRebalance({ group: groupId, evict: step.kind === 'evict' })
      case 'join':
        return this.#join()
      case 'leave':
        if (this.#members.length === 1) await this.#join()
        this.#members.shift()
        return this.#call('disconnect', first.disconnect())
      case 'failCommit':
        return cluster.faults.failRequests({ api: 'OffsetCommit', error: 'NOT_COORDINATOR', times: 2 })
      case 'loseFetch':
        return cluster.faults.dropResponses({ api: 'Fetch', times: 2 })
      case 'throw':
        this.#failures[step.where] = step.times
        return step.where === 'assigner' && this.#perform({ kind: 'rebalance' })
      case 'outage':
        return outage(step.ms)
      case 'hang':
        this.#hangMs = step.ms
        return
      case 'seek':
        return this.#tellAll((member) =>
          member.seek({ topic, partition: step.partition, offset: step.offset }),
        )
      case 'pause': {
        const last = step.what === 'topic' ? { topic } : { topic, partitions: [0] }
        await this.#tellAll((member) => member.pause(step.what === 'both' ? [{ topic }, last] : [last]))
        await sleep(2_000)
        return this.#tellAll((member) => member.resume([last]))
      }
      case 'restart':
        await this.#call(step.by, first[step.by]())
        return this.#start(first)
    }
  }
}
