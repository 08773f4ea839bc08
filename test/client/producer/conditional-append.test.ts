// @slow runs simulations
import t, { type Test } from 'tap'
import { type Client, OffsetConflict } from '../../../client/client.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { ConditionalProduce } from '../../../src/protocol/apis/conditional-produce.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { silence } from '../scripted-broker.ts'
import { type Stage, simulated } from '../simulated.ts'
import { fixture } from './fixture.ts'

const jobs = { topic: 'jobs', partition: 0 }
const append = (client: Client, expectedOffset: number, more: object = {}) =>
  client.producer().append({ ...jobs, expectedOffset, records: [{ value: 'x', timestamp: 1 }], ...more })
const test = (title: string, scenario: (t: Test, stage: Stage) => Promise<void>) =>
  t.test(title, async (t) => void (await simulated({}, (stage) => scenario(t, stage))))

test('records are appended together, and only at the end', async (t, { client, cluster }) => {
  const producer = client.producer({ compression: 'gzip' })
  const records = [{ key: 'a', value: '1', headers: { by: 'ada' } }, { value: '2' }]
  t.match(
    await producer.append({ ...jobs, expectedOffset: 0, records }),
    whole([{ ...jobs, offset: 0 }, { offset: 1 }]),
  )
  for (const expectedOffset of [0, 1, 3]) {
    const error = await failure(append(client, expectedOffset))
    t.type(error, OffsetConflict)
    t.match(error, {
      ...jobs,
      expectedOffset,
      code: 'OFFSET_CONFLICT',
      retriable: false,
      message: /ends at offset 2/,
    })
  }
  t.match(
    await cluster.records('jobs', { encoding: 'utf8' }),
    whole([{ key: 'a', value: '1' }, { value: '2' }]),
  )
})

test('an append whose response is lost succeeds, once', async (t, { client, cluster }) => {
  const fault = cluster.faults.dropResponses({ api: 'ConditionalProduce', times: 1 })
  t.match(await append(client, 0), whole([{ offset: 0, timestamp: 1 }]))
  t.equal(fault.fired, 1)
  t.equal((await cluster.records('jobs')).length, 1)
})

test('an append finds its record while the client is over its consumer quota', async (t, stage) => {
  const client = stage.connect('shop')
  await client.producer({ compression: 'none' }).send({ ...jobs, value: Buffer.alloc(500_000) })
  await client.admin().alterClientQuotas({ clientId: 'shop' }, { consumer_byte_rate: 20_000 })
  for await (const _ of client.consumer({ topics: ['jobs'], from: 'beginning', stopAtEnd: true }));
  stage.cluster.faults.dropResponses({ api: 'ConditionalProduce', times: 1 })
  t.match(await append(client, 1), whole([{ offset: 1 }]))
})

test('an append whose request is lost conflicts with the same records of a rival', async (t, stage) => {
  const fault = stage.cluster.faults.disconnect({ api: 'ConditionalProduce', times: 1 })
  const lost = failure(append(stage.client, 0))
  await stage.until(() => fault.fired === 1)
  await append(stage.connect('rival'), 0)
  t.type(await lost, OffsetConflict)
})

test('an outcome that the log cannot tell is unknown, not a conflict', async (t, { client, cluster }) => {
  cluster.faults.dropResponses({ api: 'ConditionalProduce', times: 1 })
  cluster.faults.failRequests({ api: 'Fetch', error: 'TOPIC_AUTHORIZATION_FAILED' })
  t.match(await failure(append(client, 0)), { code: 'REQUEST_TIMED_OUT', message: /outcome is unknown/ })
})

test('an offset of a deleted topic is not applied to its successor', async (t, { client, connect }) => {
  await append(client, 0)
  const other = connect('other')
  const admin = other.admin()
  const [old] = await admin.describeTopics(['jobs'])
  await admin.deleteTopics(['jobs'])
  const [next] = await admin.createTopics([{ name: 'jobs', partitions: 1 }])
  await append(other, 0, { topicId: next?.topicId })
  t.match(await failure(append(client, 1)), { code: 'UNKNOWN_TOPIC_ID', retriable: false })
  t.match(await failure(append(client, 1, { topicId: old?.topicId })), { code: 'UNKNOWN_TOPIC_ID' })
  t.match(await append(client, 1), whole([{ offset: 1 }]))
})

test('close waits for an append', async (t, { client }) => {
  const appended = append(client, 0)
  await client.close()
  t.match(await appended, whole([{ offset: 0 }]))
})

for (const seed of [1, 2, 3]) {
  t.test(
    `under random faults, each writer knows exactly which records are its own: seed ${seed}`,
    async (t) => {
      await simulated({ nodes: 3, seed, faults: undefined }, async ({ client, cluster, connect, sleep }) => {
        const won: string[] = []
        const write = async (name: string): Promise<void> => {
          const producer = connect(name).producer({ deliveryTimeoutMs: 600_000 })
          for (let expectedOffset = 0; expectedOffset < 40; expectedOffset++) {
            try {
              await producer.append({ ...jobs, expectedOffset, records: [{ value: name }] })
              t.equal(won[expectedOffset], undefined)
              won[expectedOffset] = name
            } catch (error) {
              if (!(error instanceof OffsetConflict)) throw error
            }
            while (won[expectedOffset] === undefined) await sleep(50)
            await sleep(500)
          }
        }
        cluster.faults.dropResponses({ api: 'ConditionalProduce', times: 5 })
        await Promise.all(['ada', 'bob', 'eve'].map(write))
        const stored: string[] = []
        for await (const { value } of client.consumer({
          topics: ['jobs'],
          from: 'beginning',
          stopAtEnd: true,
        }))
          stored.push(String(value))
        t.strictSame(stored, won)
      })
    },
  )
}

t.test('an append whose response is unreadable has an unknown outcome', async (t) => {
  const { broker, client } = await fixture(t, { jobs: 1 })
  broker.on(ConditionalProduce, (_, { socket }) => {
    socket.write(Buffer.from([0, 0, 0, 1, 0]))
    return silence
  })
  t.match(await failure(append(client, 0)), { code: 'REQUEST_TIMED_OUT', message: /outcome is unknown/ })
})

t.test('what cannot be honoured is refused', async (t) => {
  const { broker, client } = await fixture(t, { jobs: 1 })
  broker.on(ApiVersions, () => broker.apiVersions(({ name }) => name !== 'ConditionalProduce'))
  t.match(await failure(append(client, 0)), { code: 'UNSUPPORTED_VERSION', advice: /lograft broker/ })
  for (const wrong of [
    { expectedOffset: '0' },
    { expectedOffset: undefined },
    { partition: undefined },
    { records: [] },
    { records: [{ value: 'x', partition: 1 }] },
  ]) {
    t.match(await failure(append(client, 0, wrong)), { code: 'INVALID_ARGUMENT' }, JSON.stringify(wrong))
  }
  const records = [1, 2].map(() => ({ value: Buffer.alloc(600_000) }))
  t.match(await failure(append(client, 0, { records })), { code: 'MESSAGE_TOO_LARGE' })
  const transactional = client.producer({ transactionalId: 'id' })
  t.match(await failure(transactional.append({ ...jobs, expectedOffset: 0, records })), {
    code: 'INVALID_ARGUMENT',
  })
})
