// @slow
import t from 'tap'
import { planDismissal } from '../../../src/operations/dead-letters/dismissal.ts'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { failureHeaders, sendAborted } from '../../support/dead-letters.ts'
import { SecuredBrokers } from '../access/secured.ts'
import { startHttp } from '../fixture.ts'

const path = '/api/topics/failed/dismiss'
const letter = { topic: 'failed', partition: 0, value: 'job', headers: failureHeaders({ topic: 'orders' }) }
const at = (...offsets: number[]) => offsets.map((offset) => ({ partition: 0, offset }))

t.test('dead letters are dismissed by their offsets or by their age', async (t) => {
  const { client, request } = await startHttp(t)
  await client.admin().createTopics([{ name: 'orders' }, { name: 'failed', partitions: 2 }])
  await client
    .producer()
    .sendAll(
      [0, 1].flatMap((partition) => [1, 2, 3].map((timestamp) => ({ ...letter, partition, timestamp }))),
    )
  const dismiss = (body: object) => request('POST', path, body)
  const marks = async () => (await request('GET', '/api/topics/failed/replays')).body
  t.match(await dismiss({}), { status: 400 })
  t.match(await dismiss({ records: at(0, 3) }), { status: 404 })
  t.match(await dismiss({ records: [...at(0), { partition: 0, offset: 1, timestamp: 9 }] }), { status: 409 })
  t.strictSame(await marks(), [], 'a refused request dismisses nothing')

  t.strictSame((await dismiss({ records: at(2, 2) })).body, { dismissed: 1 })
  t.strictSame((await dismiss({ records: at(0, 2), before: 2 })).body, { dismissed: 2 })
  const [first, third] = [0, 2].map((from) => ({ from, to: from + 1 }))
  t.strictSame(await marks(), [
    { partition: 0, ranges: [first, third] },
    { partition: 1, ranges: [first] },
  ])
  t.match(await request('POST', '/api/topics/failed/partitions/0/records/2/replay', { to: 'orders' }), {
    status: 409,
  })
  await client.producer().send(letter)
  t.strictSame((await dismiss({ before: '1h' })).body, { dismissed: 3 })
})

t.test('marks cover the offsets of aborted transactions, at which retention would stop', async (t) => {
  const { client, request } = await startHttp(t)
  await client.admin().createTopics([{ name: 'orders' }, { name: 'failed' }])
  const offsets = []
  for (let n = 0; n < 3; n++) {
    await sendAborted(client, letter)
    offsets.push((await client.producer().send(letter)).offset)
  }
  t.strictSame(offsets, [2, 5, 8])
  t.strictSame((await request('POST', path, { records: at(2) })).body, { dismissed: 1 })
  await request('POST', '/api/topics/failed/partitions/0/records/8/replay', { to: 'orders' })
  const ranges = [0, 6].map((from) => ({ from, to: from + 3 }))
  t.strictSame((await request('GET', '/api/topics/failed/replays')).body, [{ partition: 0, ranges }])
})

t.test('dismissing needs Read on the topic and on the group of its marks', async (t) => {
  const secured = await SecuredBrokers.start(t)
  await secured.client.producer().send(letter)
  const [topic, group] = [onTopic('Read', 'failed'), onGroup('Read', 'lograft.replays.failed')]
  await secured.allow('alice', [topic, group])
  await secured.allow('bob', [topic])
  await secured.allow('carol', [group])
  const dismiss = (user: string) => secured.as(user)('POST', path, { records: at(0) })
  for (const user of ['bob', 'carol']) t.match(await dismiss(user), { status: 403 }, user)
  t.strictSame((await dismiss('alice')).body, { dismissed: 1 })
})

t.test('a topic without dead letters is refused, unless it is configured to keep them', async (t) => {
  const { client, request } = await startHttp(t)
  await client.producer().send({ ...letter, headers: {} })
  const refusal = /topic failed is no dead-letter topic/
  for (const body of [{ records: at(0) }, { before: '0s' }])
    t.match(await request('POST', path, body), { status: 409, body: { detail: refusal } })
  await t.rejects(planDismissal(client, 'failed', {}), refusal)
  t.strictSame((await request('GET', '/api/topics/failed/replays')).body, [])
  await client.admin().alterConfigs({ type: 'topic', name: 'failed' }, { 'lograft.dead.letters.keep': true })
  t.equal((await planDismissal(client, 'failed', {})).count, 1)
  t.strictSame((await request('POST', path, { records: at(0) })).body, { dismissed: 1 })
})
