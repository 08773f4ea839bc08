/** Generates and runs programs in which overlapping requests share one producer, on a slow network in virtual time. */
import type { ProducerRecord } from 'kafkajs'
import fc from '../../../support/fast-check.ts'
import type { Library } from '../libraries.ts'
import { type KafkaStage, simulatedWith, slowDownNetwork, withSynchronousGzip } from '../simulated-kafka.ts'

/** Starts a request every `everyMs`, without waiting for the earlier ones. */
interface Caller {
  readonly options: Pick<ProducerRecord, 'topic' | 'acks' | 'compression' | 'timeout'>
  readonly everyMs: number
}

export interface CallersProgram {
  readonly roundTripMs: number
  /** What each request calls around its send. */
  readonly connects: 'never' | 'connect' | 'connect and disconnect'
  readonly callers: readonly Caller[]
}

export interface CallersOutcome {
  readonly stored: readonly string[]
  readonly errors: readonly string[]
  readonly slowestMs: number
}

const requestsPerCaller = 40
const topics = [{ name: 'jobs', partitions: 2 }, { name: 'metrics' }]
const oneOf = fc.constantFrom

const caller: fc.Arbitrary<Caller> = fc.record({
  options: fc.record({
    topic: oneOf('jobs', 'jobs', 'metrics'),
    acks: oneOf(-1, 1, 0),
    compression: oneOf(0, 1),
    timeout: oneOf(30_000, 5_000),
  }),
  everyMs: oneOf(3, 8, 25),
})

export async function callersProgramOf(seed: number): Promise<CallersProgram> {
  const program = fc.record({
    roundTripMs: oneOf(10, 30, 100),
    connects: oneOf((['never', 'connect', 'connect and disconnect'] as const)[seed % 3] ?? 'never'),
    callers: fc.array(caller, { minLength: 2, maxLength: 4 }),
  })
  return (await fc.sample(program, { seed, numRuns: 1, plugins: [fc.unbiased()] }))[0] as CallersProgram
}

export async function executeCallers(
  library: Library,
  program: CallersProgram,
  seed: number,
): Promise<CallersOutcome> {
  return await withSynchronousGzip(library, () =>
    simulatedWith(library, { seed, topics }, (stage) => run(stage, program)),
  )
}

async function run(stage: KafkaStage, { roundTripMs, connects, callers }: CallersProgram) {
  slowDownNetwork(roundTripMs)
  const producer = stage.kafka.producer()
  const errors: string[] = []
  const calls: Promise<unknown>[] = []
  let slowestMs = 0
  async function request({ options }: Caller, key: string): Promise<void> {
    const startedAt = Date.now()
    if (connects !== 'never') await producer.connect()
    await producer.send({ ...options, messages: [{ key, value: 'v' }] })
    slowestMs = Math.max(slowestMs, Date.now() - startedAt)
    if (connects === 'connect and disconnect') await producer.disconnect()
  }
  async function call(caller: Caller, index: number): Promise<void> {
    for (let i = 0; i < requestsPerCaller; i++, await stage.sleep(caller.everyMs))
      calls.push(request(caller, `${index}.${i}`).catch((error: unknown) => errors.push(String(error))))
  }
  await producer.connect()
  await Promise.all(callers.map(call))
  // Some calls of kafkajs never settle after a disconnect.
  await Promise.race([Promise.all(calls), stage.sleep(30_000).then(() => errors.push('a call hangs'))])
  await stage.sleep(1_000)
  const stored: string[] = []
  for (const { name } of topics)
    for (const { partition, key } of await stage.cluster.records(name))
      stored.push(`${name}-${partition} ${key}`)
  return { stored, errors, slowestMs }
}
