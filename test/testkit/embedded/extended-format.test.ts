// @slow
/** Data directories of 68264e8 open whole. */

import { text } from 'node:stream/consumers'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { baseLevel } from '../../../src/machines/cluster/features.ts'
import { type BrokerEvent, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { unpack } from '../../support/release-data.ts'
import { whole } from '../../support/whole.ts'
import { levelOf } from './stored-data.ts'

/** The fixture ages, and nothing in it may expire. */
const settings = { 'offsets.retention.minutes': 2 ** 31 - 1, 'transactional.id.expiration.ms': 2 ** 31 - 1 }
const committed = Array.from({ length: 30 }, (_, n) => `${n}`).filter((n) => Number(n) % 3 !== 2)

async function read(client: Client, topic: string, partition = 0): Promise<[string, string | null][]> {
  const assignments = [{ topic, partition }]
  const options = { from: 'beginning', isolation: 'read_committed', stopAtEnd: true } as const
  const records: [string, string | null][] = []
  for await (const { key, value } of client.consumer({ assignments, ...options })) {
    records.push([`${key}`, value === null ? null : `${value}`])
  }
  return records
}

const values = async (client: Client, topic: string, partition = 0) =>
  (await read(client, topic, partition)).map(([, value]) => value)

for (const [directory, nodes] of [
  ['one', 1],
  ['killed', 1],
  ['three', 3],
] as const) {
  t.test(`${directory}: transactions, a compacted topic, snapshots and schemas`, async (t) => {
    const dataDir = unpack(t, '68264e8', directory)
    const errors: BrokerEvent[] = []
    const onEvent = (event: BrokerEvent) => void (event.level === 'error' && errors.push(event))
    await using cluster = await startCluster({ nodes, dataDir, settings, http: true, onEvent })
    await using client = new Client({ bootstrap: cluster.bootstrap.join(',') })
    const admin = client.admin()

    for (const partition of [0, 1]) t.strictSame(await values(client, 'ledger', partition), committed)
    t.match(await admin.committedOffsets('audit'), whole([{ offset: 60 }, { offset: 60 }]))
    const { filler, ...table } = Object.fromEntries(await read(client, 'table'))
    t.strictSame(table, { 0: null, 1: '21', 2: '27', 3: '28', 4: '24' })

    const snapshot = await client.snapshots.restore({ topic: 'stock', partition: 0 })
    t.strictSame([snapshot?.offset, await text(snapshot!.content)], [7, 'state at 7'])
    t.strictSame(await values(client, 'stock'), ['7', '8', '9'])

    const latest = await fetch(`${cluster.brokers[0]?.http}/subjects/ledger-value/versions/latest`)
    t.match(await latest.json(), { id: 2, version: 2, schema: /"note"/ })

    t.equal(await levelOf(client), baseLevel)
    await using producer = client.producer({ transactionalId: 'ledger' })
    await producer.transaction((transaction) => {
      void transaction.send({ topic: 'ledger', partition: 0, value: 'new' })
    })
    await client.snapshots.save({ topic: 'stock', partition: 0, offset: 9, content: 'state at 9' })
    await admin.createTopics([{ name: 'more', configs: { 'cleanup.policy': 'compact' } }])
    t.strictSame(errors, [])
  })
}
