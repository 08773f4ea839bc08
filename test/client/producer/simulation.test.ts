// @slow simulates three brokers for minutes of virtual time
/** Whole producers under size limits, latency and faults. The outcome of every record is compared with the log. */
import { createHash } from 'node:crypto'
import t from 'tap'
import { asKafkaError } from '../../../client/base/errors.ts'
import { type RecordMetadata, string } from '../../../client/client.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { ConditionalProduce } from '../../../src/protocol/apis/conditional-produce.ts'
import { EndTxn } from '../../../src/protocol/apis/end-txn.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { codecs } from '../../../src/records/codecs.ts'
import { isLongRun } from '../../support/long-run.ts'
import { readAll } from '../contract/context.ts'
import { Interceptor, refusal } from '../interceptor.ts'
import { hangUp } from '../scripted-broker.ts'
import { type Stage, simulated } from '../simulated.ts'

/** Each kind of producer has a topic of this name. */
const kinds = ['plain', 'typed', 'transactions-1', 'transactions-2', 'append'] as const
type Kind = (typeof kinds)[number]
type Outcome = RecordMetadata | 'failed' | 'unknown'

const errors = [
  'NOT_ENOUGH_REPLICAS',
  'NOT_LEADER_OR_FOLLOWER',
  'TOPIC_AUTHORIZATION_FAILED',
  'UNKNOWN_PRODUCER_ID',
] as const
const below = (bound: number): number => Math.floor(Math.random() * bound)
const outcomeOf = (error: unknown): Outcome => (asKafkaError(error).mayHaveSucceeded ? 'unknown' : 'failed')

/** Mostly small, and sometimes above the topic's limit even when compressed. */
function randomValue(): string {
  const length = below(60) === 0 ? 4000 : below(6) === 0 ? 1000 : 30
  return createHash('shake128', { outputLength: length })
    .update(`${Math.random()}`)
    .digest('base64')
    .slice(0, length)
}

function faultyWire({ sleep }: Stage): Interceptor {
  const wire = new Interceptor()
  wire.on(Produce, async (request, forward) => {
    const error = errors[below(70)]
    const response = error === undefined ? await forward() : refusal(request, error)
    await sleep(below(150) === 0 ? 5000 : below(30))
    if (below(30) === 0) return hangUp
    return below(30) === 0 ? refusal(request, 'REQUEST_TIMED_OUT') : response
  })
  wire.on(EndTxn, async (_, forward) => {
    const response = await forward()
    if (below(8) === 0) return hangUp
    return below(8) === 0 ? { errorCode: errorCode('UNKNOWN_SERVER_ERROR') } : response
  })
  wire.on(ConditionalProduce, async (_, forward) => {
    const response = await forward()
    return below(4) === 0 ? hangUp : response
  })
  return wire
}

/** The key of each record is its index in the result. */
async function produce(stage: Stage, topic: Kind): Promise<Outcome[]> {
  const wire = faultyWire(stage)
  if (topic === 'transactions-1') wire.reportTransactionVersion(1)
  const client = stage.connect(topic, { transport: wire.transport })
  const options = {
    compression: codecs[stage.seed % codecs.length] ?? 'none',
    batchBytesMax: 1000 + below(8000),
    deliveryTimeoutMs: 4000,
  }
  const typed = client.typed({ typed: { key: string, value: string } }).producer(options)
  const plain = client.producer(options)
  const newTransactional = () => client.producer({ ...options, transactionalId: topic })
  let transactional = newTransactional()
  let expectedOffset = 0

  async function sendAtomically(records: { key: string; value: string }[]): Promise<RecordMetadata[]> {
    if (topic !== 'append')
      return transactional.transaction((transaction) =>
        transaction.sendAll(records.map((record) => ({ ...record, topic }))),
      )
    const stored = await plain.append({ topic, partition: 0, expectedOffset, records })
    expectedOffset += stored.length
    return stored
  }

  const outcomes: Promise<Outcome>[] = []
  for (let round = 0; round < 30; round++) {
    const records = Array.from({ length: 1 + below(topic === 'append' ? 5 : 30) }, (_, i) => ({
      key: `${outcomes.length + i}`,
      value: randomValue(),
    }))
    if (topic === 'plain')
      outcomes.push(...records.map((record) => plain.send({ ...record, topic }).catch(outcomeOf)))
    else if (topic === 'typed')
      outcomes.push(...records.map(({ key, value }) => typed.send(topic, value, { key }).catch(outcomeOf)))
    else {
      const results = await sendAtomically(records).catch((error: unknown) => {
        if (asKafkaError(error).code === 'PRODUCER_FENCED') transactional = newTransactional()
        return records.map(() => outcomeOf(error))
      })
      outcomes.push(...results.map(async (result) => result))
    }
    // The brokers forget the producer during the long pause.
    await stage.sleep(round === 20 ? 40_000 : below(2) * below(2000))
  }
  await client.close()
  return Promise.all(outcomes)
}

async function violationsOf({ client }: Stage, topic: Kind, outcomes: readonly Outcome[]): Promise<string[]> {
  await client.producer({ transactionalId: topic }).initTransactions()
  const log = await readAll(
    client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true, isolation: 'read_committed' }),
  )
  const violations: string[] = []
  const places = new Map<number, string>()
  const lastKeys: number[] = []
  for (const { key, partition, offset } of log) {
    const index = Number(key)
    if (index <= (lastKeys[partition] ?? -1))
      violations.push(`${index} is stored after ${lastKeys[partition]}`)
    lastKeys[partition] = index
    places.set(index, `${partition}/${offset}`)
  }
  for (const [index, outcome] of outcomes.entries()) {
    if (outcome === 'unknown') continue
    const reported = outcome === 'failed' ? undefined : `${outcome.partition}/${outcome.offset}`
    if (reported !== places.get(index))
      violations.push(`${index} is at ${places.get(index)}, not at ${reported}`)
  }
  return violations
}

t.test('every acknowledged record is at its offset, and no failed record is stored', async (t) => {
  const options = {
    nodes: 3,
    faults: ['kill', 'restart', 'isolateBroker', 'disconnect', 'dropResponses', 'delayRequests'] as const,
    settings: { 'producer.id.expiration.ms': 30_000 },
    topics: kinds.map((name) => ({ name, partitions: 2, configs: { 'max.message.bytes': '2500' } })),
  }
  const counts: Record<string, number> = {}
  for (let seed = 1; seed <= (isLongRun ? 40 : codecs.length); seed++) {
    const { value } = await simulated({ ...options, seed }, async (stage) => {
      const runs = await Promise.all(
        kinds.map(async (kind) => ({ kind, outcomes: await produce(stage, kind) })),
      )
      await stage.stopFaults()
      return Promise.all(
        runs.map(async (run) => ({ ...run, violations: await violationsOf(stage, run.kind, run.outcomes) })),
      )
    })
    for (const { kind, outcomes, violations } of value) {
      t.same(violations, [], `seed ${seed}, ${kind}`)
      for (const outcome of outcomes) {
        const name = `${kind} ${typeof outcome === 'string' ? outcome : 'stored'}`
        counts[name] = (counts[name] ?? 0) + 1
      }
    }
  }
  t.hasProps(
    counts,
    [
      ...kinds.flatMap((kind) => [`${kind} stored`, `${kind} failed`]),
      'plain unknown',
      'transactions-2 unknown',
    ],
    JSON.stringify(counts),
  )
})

for (const cause of ['a pause', 'its topic was created again'] as const) {
  t.test(`a producer probes after ${cause}, and then pipelines`, async (t) => {
    await simulated({ settings: { 'producer.id.expiration.ms': 5000 } }, async ({ connect, sleep }) => {
      const wire = new Interceptor()
      const client = connect('producer', { transport: wire.transport })
      const producer = client.producer({ batchBytesMax: 1 })
      const record = { topic: 'jobs', partition: 0, value: 'x' }
      await producer.send(record)
      if (cause === 'a pause') await sleep(6000)
      else {
        await client.admin().deleteTopics(['jobs'])
        await client.admin().createTopics([{ name: 'jobs', partitions: 1 }])
      }
      const depths: number[] = []
      let inFlight = 0
      wire.on(Produce, async (request, forward) => {
        const response =
          depths.push(++inFlight) === 1 ? refusal(request, 'NOT_ENOUGH_REPLICAS') : await forward()
        await sleep(50)
        inFlight--
        return response
      })
      const offsets = (await producer.sendAll(Array(6).fill(record))).map(({ offset }) => offset)
      t.same(
        offsets,
        offsets.toSorted((a, b) => a - b),
      )
      t.same(depths, [1, 1, 1, 2, 3, 4, 5])
    })
  })
}
