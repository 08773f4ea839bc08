// @slow
/** The knob `featureLevelMax` makes a broker act as an earlier release; test/upgrade runs the real ones. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { readIdentity } from '../../../src/broker/storage/identity.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { whole } from '../../support/whole.ts'

const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }
const all = [1, 2, 3]

const startAt = (t: Parameters<typeof RealTimeCluster.start>[0], featureLevelMax: number) =>
  RealTimeCluster.start(t, 3, { settings: { ...settings, featureLevelMax } })

async function restart(brokers: RealTimeCluster, id: number, level = newestLevel): Promise<void> {
  await brokers.stop(id)
  await brokers.start(id, { set: { featureLevelMax: String(level) } })
}

async function upgradeAll(brokers: RealTimeCluster): Promise<void> {
  for (const id of all) await restart(brokers, id)
}

const levelOf = async (client: Client) =>
  (await client.admin().describeFeatures()).find(({ name }) => name === 'lograft.version')?.level
const finalize = (client: Client, validateOnly = false) =>
  client.admin().updateFeatures({ 'lograft.version': newestLevel }, { validateOnly })
const storedLevels = (brokers: RealTimeCluster, ids = all) =>
  ids.map((id) => readIdentity(brokers.diskOf(id).mount(), '/data')?.featureLevel)

async function transact(client: Client): Promise<void> {
  await using producer = client.producer({ transactionalId: 'id' })
  await producer.transaction((transaction) => void transaction.send({ topic: 'events', value: 'x' }))
}

t.test('a new cluster starts at the newest level, and its data directories record it', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  t.equal(await levelOf(brokers.client()), newestLevel)
  t.strictSame(storedLevels(brokers), [newestLevel, newestLevel, newestLevel])
  t.strictSame(
    brokers.events.filter(({ event }) => event.startsWith('feature.')),
    [],
  )
})

t.test(
  'a cluster of the previous level keeps its features and its level until the next is finalized',
  async (t) => {
    const brokers = await startAt(t, baseLevel)
    await restart(brokers, 1)
    await transact(brokers.client())
    await restart(brokers, 2)
    await restart(brokers, 3)
    const client = brokers.client()
    await finalize(client, true)
    t.equal(await levelOf(client), baseLevel)
    t.strictSame(
      storedLevels(brokers),
      all.map(() => baseLevel),
      'a dry run fences nothing',
    )
    t.match(brokers.eventsOf(3, 'feature.level.pending'), whole([{ message: /lograft cluster upgrade/ }]))

    await finalize(client)
    t.equal(await levelOf(client), newestLevel)
    t.strictSame(storedLevels(brokers), [newestLevel, newestLevel, newestLevel])
    await finalize(client)
    await upgradeAll(brokers)
    t.equal(await levelOf(brokers.client()), newestLevel, 'the level survives restarts')
  },
)

t.test(
  'a broker that was rolled back, or is down, prevents finalization, and no directory is fenced',
  async (t) => {
    const brokers = await startAt(t, baseLevel)
    await upgradeAll(brokers)
    await restart(brokers, 3, baseLevel)
    await brokers.until(() =>
      finalize(brokers.client(1), true).then(
        () => false,
        (error) => error.code === 'INVALID_UPDATE_VERSION',
      ),
    )
    await t.rejects(finalize(brokers.client(1)), { code: 'INVALID_UPDATE_VERSION' })
    await restart(brokers, 3)
    await brokers.stop(3)
    await t.rejects(finalize(brokers.client()), {
      code: 'FEATURE_UPDATE_FAILED',
      message: /broker 3 has not confirmed.*start it, or wait/,
    })
    t.strictSame(
      storedLevels(brokers),
      all.map(() => baseLevel),
    )
  },
)

t.test('a cluster that uses the newest level refuses a broker of the previous one', async (t) => {
  const [level, max] = [newestLevel, baseLevel]
  const brokers = await startAt(t, level)
  await transact(brokers.client())
  const aborter = new AbortController()
  const joining = brokers.start(4, { set: { featureLevelMax: String(max) }, signal: aborter.signal })
  const ended = t.rejects(joining)
  const refusal = new RegExp(`feature levels up to ${max}, and this cluster requires level ${level}`)
  await brokers.until(() => brokers.events.some(({ message }) => refusal.test(message)))
  aborter.abort()
  await ended
  t.equal(await levelOf(brokers.client()), level)
})
