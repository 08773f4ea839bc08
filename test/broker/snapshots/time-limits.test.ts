// @slow
/** Time and snapshots combine: a minimum by the undo period, and a maximum by cleanup.policy=snapshot,delete. */
import t, { type Test } from 'tap'
import { forecastOf } from '../../../client/internal.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { type Stage, simulated } from '../../client/simulated.ts'
import { append, carts, load, logStart, snapshot } from '../../client/snapshots/carts.ts'
import { whole } from '../../support/whole.ts'

const undo = 'lograft.snapshot.undo.ms'
const resource = { type: 'topic', name: 'carts' } as const
const limited = { 'cleanup.policy': 'snapshot,delete' }

function test(
  title: string,
  configs: Record<string, string>,
  scenario: (t: Test, stage: Stage) => Promise<void>,
): void {
  t.test(title, async (t) => {
    const options = { settings: { 'log.retention.ms': 1000 }, topics: [{ name: 'carts', configs }] }
    await simulated(options, async (stage) => {
      await append(stage.client, 4)
      await scenario(t, stage)
    })
  })
}

const save = ({ client }: Stage, offset: number) =>
  client.snapshots.save({ ...carts, offset, content: `s${offset}` })

test(
  'covered records stay for the minimum, and uncovered ones until the maximum',
  { ...limited, [undo]: '10s', 'retention.ms': '30s' },
  async (t, stage) => {
    const { client, sleep } = stage
    await save(stage, 3)
    await sleep('8s')
    t.equal(await logStart(client), 0)
    await sleep('6s')
    t.strictSame([await logStart(client), await load(client)], [3, ['s3', '3']])
    await sleep('14s')
    t.equal(await logStart(client), 3)
    await sleep('8s')
    t.equal(await logStart(client), 4)
    await t.rejects(load(client), { name: 'NoOffset', message: /from offset 3 on were deleted/ })
    await save(stage, 4)
    t.strictSame(await load(client), ['s4'], 'a new snapshot makes the state usable again')
  },
)

test(
  "snapshot,delete does not inherit the brokers' limits, and the preview knows its own",
  limited,
  async (t, { client, sleep }) => {
    await sleep('10s')
    t.equal(await logStart(client), 0)
    const [preview] = await client.admin().describeRetention([carts], { settings: { 'retention.ms': '5s' } })
    t.equal(preview && forecastOf(preview).now.logStart, 4)
    await client.admin().alterConfigs(resource, { 'retention.ms': '5s' })
    await sleep('2s')
    t.equal(await logStart(client), 4)
  },
)

test('a new limit on a plain snapshot topic is refused', snapshot, async (t, { client }) => {
  const admin = client.admin()
  const refusal = { code: 'INVALID_ARGUMENT', message: /retention.\w+=\d+ has no effect .*=snapshot,delete/ }
  const capped = { ...snapshot, 'retention.ms': '1d' }
  await t.rejects(admin.alterConfigs(resource, { 'retention.ms': '1d' }), refusal)
  await t.rejects(admin.alterConfigs(resource, { 'retention.bytes': 0 }, { validateOnly: true }), refusal)
  await t.rejects(admin.createTopics([{ name: 'other' }, { name: 'new', configs: capped }]), refusal)
  const table = {
    initial: () => 0,
    evolve: (sum: number) => sum,
    snapshot: { name: 'default', keepHistory: false, every: 1 },
    configs: { 'retention.ms': '1d' },
  }
  await t.rejects(client.table('sums', table), refusal)
  t.notMatch((await admin.listTopics()).map(({ name }) => name).join(), /other|new|sums/)

  await admin.alterConfigs(resource, { ...limited, 'retention.ms': '1d' })
  await t.rejects(admin.alterConfigs(resource, { ...snapshot, 'retention.ms': '2d' }), refusal)
  await t.resolves(admin.alterConfigs(resource, capped), 'an unchanged value is exempt')
  await t.resolves(admin.createTopics([{ name: resource.name, configs: capped }], { ifNotExists: true }))
  await t.resolves(admin.alterConfigs(resource, { 'retention.ms': -1, 'retention.bytes': null }))
})

test(
  'a limit without effect deletes nothing, and causes a warning',
  snapshot,
  async (t, { client, sleep, logged }) => {
    const admin = client.admin()
    await admin.alterConfigs(resource, { ...limited, 'retention.ms': '1s', 'retention.bytes': -1 })
    await admin.alterConfigs(resource, snapshot)
    await sleep('10s')
    t.equal(await logStart(client), 0)
    await admin.alterConfigs(resource, { ...limited, 'retention.ms': '1d', [undo]: '2d' })
    await admin.alterConfigs(resource, { 'retention.ms': null })
    await admin.alterConfigs(resource, { 'retention.ms': '3d' })
    await admin.createTopics([
      { name: 'prices', configs: { 'cleanup.policy': 'compact', 'retention.bytes': 1000 } },
      { name: 'clicks', configs: { 'retention.ms': '1d', [undo]: '1s' } },
    ])
    t.match(
      logged,
      whole([
        /^topic carts: retention.ms=1000 has no effect with cleanup.policy=snapshot\. .*=snapshot,delete/,
        /undo.ms=172800000 keeps no record beyond retention.ms=86400000/,
        /the delete in cleanup.policy=snapshot,delete has no effect until/,
        /^topic prices: retention.bytes=1000 has no effect with cleanup.policy=compact/,
        /^topic clicks: lograft.snapshot.undo.ms=1000 has no effect without/,
      ]),
    )
  },
)

t.test('the test kit refuses a limit on a plain snapshot topic', async (t) => {
  const topics = [{ name: 'carts', configs: { ...snapshot, 'retention.ms': '1d' } }]
  await t.rejects(
    startCluster({ topics }),
    /topic 'carts' cannot be created: retention.ms=86400000 has no effect/,
  )
})
