// @slow
/** Clients keep running while their address is switched from the source to its copy. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import library from 'kafkajs'
import t, { type Test } from 'tap'
import type { ConsumerOptions } from '../../../client/client.ts'
import { commitOffsets, outsideGroup } from '../../../client/internal.ts'
import { until } from '../../support/until.ts'
import { copy, first, Side, startSides, topic } from './records/fixture.ts'

async function start(t: Test) {
  const sides = await startSides(t)
  let active = sides.from
  const forwarder = createServer((socket) => {
    const { hostname, port } = new URL(`kafka://${active.bootstrap}`)
    pipeline(socket, connect(Number(port), hostname), socket, () => {})
  })
  await once(forwarder.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void forwarder.close())
  const address = `127.0.0.1:${(forwarder.address() as AddressInfo).port}`
  const switchAddress = async () => {
    await sides.from.brokers[0]?.kill()
    active = sides.to
  }
  const values = async () => (await sides.target.read()).map(({ value }) => value).join(' ')
  return { ...sides, address, survivor: new Side(t, address).client, switchAddress, values }
}

t.test('the batches of an idempotent producer are not taken for duplicates', async (t) => {
  const sides = await start(t)
  const [survivor, fresh] = [sides.survivor.producer(), sides.target.client.producer()]
  await survivor.send({ topic, value: 'a' })
  await copy(sides)
  await sides.switchAddress()
  for (const value of 'xyz') await fresh.send({ topic, value })
  for (const value of 'bc') await survivor.send({ topic, value })
  t.equal(await sides.values(), 'a x y z b c')
})

t.test("a cluster's large producer ids are exact in kafkajs", async (t) => {
  const sides = await start(t)
  const kafka = new library.Kafka({ brokers: [sides.address], logLevel: library.logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: 'job', idempotent: true })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic, messages: [{ value: 'a' }] })
  await transaction.commit()
  await producer.disconnect()
  t.ok(((await sides.source.admin.listTransactions())[0]?.producerId ?? 0) > 2 ** 32)
  await until('the record is committed', async () => (await sides.source.read()).length === 1)
})

for (const hasSuccessor of [false, true]) {
  t.test(
    `a transaction that spans the switch fails ${hasSuccessor ? 'with' : 'without'} a successor`,
    async (t) => {
      const sides = await start(t)
      const transaction = sides.survivor.producer({ transactionalId: 'job' }).transaction()
      await transaction.send({ topic, value: 'a' })
      await sides.switchAddress()
      const next = sides.target.client
        .producer({ transactionalId: hasSuccessor ? 'job' : 'other' })
        .transaction()
      await next.send({ topic, value: 'x' })
      await t.rejects(transaction.send({ topic, value: 'b' }).then(() => transaction.commit()))
      await next.commit()
      await until('the transaction has ended', async () => (await sides.values()) !== '')
      t.equal(await sides.values(), 'x')
    },
  )
}

const member = { groupId: 'billing', topics: [topic] }
const consumers: { options: ConsumerOptions; copiedOffset?: number; expected: string }[] = [
  ...(['classic', 'consumer'] as const).flatMap((groupProtocol) => [
    { options: { ...member, groupProtocol, from: 'beginning' as const }, copiedOffset: 2, expected: 'c new' },
    { options: { ...member, groupProtocol, from: 'end' as const }, copiedOffset: 3, expected: 'new' },
    { options: { ...member, groupProtocol, from: 'end' as const }, expected: 'new' },
  ]),
  {
    options: { groupId: 'billing', assignments: [first], from: 'beginning' },
    copiedOffset: 3,
    expected: 'new',
  },
  { options: { assignments: [first], from: 'end' }, expected: 'new' },
]

for (const { options, copiedOffset, expected } of consumers) {
  t.test(`a consumer continues: ${JSON.stringify({ ...options, copiedOffset })}`, async (t) => {
    const sides = await start(t)
    const consumer = sides.survivor.consumer(options)
    const seen: string[] = []
    const reading = (async () => {
      for await (const { value } of consumer) if (seen.push(String(value)) && seen.includes('new')) return
    })()
    await until('the consumer has a position', () => consumer.positions[0]?.position === 0)
    await sides.source.send(['a', 'b', 'c'])
    await until('the records are read', () => seen.length === 3)
    await copy(sides)
    const { cluster } = sides.target
    if (copiedOffset !== undefined)
      await cluster.retry('commit', () =>
        commitOffsets(cluster, outsideGroup('billing'), [{ ...first, offset: copiedOffset }]),
      )
    await sides.target.send(['new'])
    await sides.switchAddress()
    await reading
    t.equal(seen.slice(3).join(' '), expected)
  })
}
