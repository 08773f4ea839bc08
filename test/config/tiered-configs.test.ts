/** Kafka's rules for the configs of tiered topics, as a client meets them. */
import t, { type Test } from 'tap'
import { Settings } from '../../src/config/settings.ts'
import { topicSettings } from '../../src/config/topic-settings.ts'
import { Node } from '../support/node.ts'

const store = { 'remote.log.storage.system.enable': true, 'lograft.remote.url': 'file:///srv/tier' }
const tiered = { 'remote.storage.enable': 'true' }

async function nodeWithTopic(t: Test, settings = {}) {
  const node = await Node.start(t, { settings: { ...store, ...settings } })
  await node.createTopic('orders')
  /** Resolves with the message of the refusal, or with 'ok'. */
  const alter = async (configs: Record<string, string>) => {
    const { error, message } = await node.alter({ topic: 'orders' }, configs)
    return error === 'NONE' ? 'ok' : `${error}: ${message}`
  }
  return { node, alter }
}

t.test('compaction and tiering exclude each other, whichever comes first', async (t) => {
  const { node, alter } = await nodeWithTopic(t)
  t.equal(await node.createTopic('a', 1, { ...tiered, 'cleanup.policy': 'compact,delete' }), 'INVALID_CONFIG')
  await alter({ 'cleanup.policy': 'compact' })
  t.match(await alter(tiered), /^INVALID_CONFIG: a compacted topic cannot be tiered/)
  for (const policy of ['', 'delete']) t.equal(await alter({ ...tiered, 'cleanup.policy': policy }), 'ok')
  t.match(await alter({ 'cleanup.policy': 'compact' }), /a compacted topic cannot be tiered/)
  t.equal(await alter({ ...tiered, 'cleanup.policy': 'snapshot' }), 'ok')
  await node.alter({ broker: '' }, { 'log.cleanup.policy': 'compact' })
  t.equal(await node.createTopic('b', 1, tiered), 'INVALID_CONFIG', 'also by inheritance')
  t.equal(await node.createTopic('_schemas', 1, { ...tiered, 'cleanup.policy': 'delete' }), 'INVALID_CONFIG')
  t.equal((await node.alter({ topic: '__snapshots.orders' }, tiered)).error, 'INVALID_REQUEST')
})

t.test('the local retention fits into the total one, also where either is inherited', async (t) => {
  const { node, alter } = await nodeWithTopic(t, { 'log.retention.ms': 5000 })
  t.equal(await alter({ 'local.retention.ms': '6000' }), 'ok', 'it does not matter without tiering')
  t.match(await alter(tiered), /local.retention.ms, 6000, is larger than retention.ms, 5000/)
  t.match(await alter({ ...tiered, 'local.retention.ms': '-1' }), /-1 for no limit, is larger/)
  t.match(await alter({ ...tiered, 'local.retention.ms': 'soon' }), /must be a whole number/)
  t.equal(await alter({ ...tiered, 'local.retention.ms': '5000', 'local.retention.bytes': '100' }), 'ok')
  t.match(await alter({ 'retention.bytes': '99' }), /local.retention.bytes, 100, is larger/)
  await node.alter({ broker: '' }, { 'log.retention.ms': '10' })
  t.equal(
    await alter({ 'leader.replication.throttled.replicas': '*' }),
    'ok',
    'a changed default blocks nothing else',
  )
})

t.test(
  'tiering is paused with equal retentions, and turned off only with the deletion confirmed',
  async (t) => {
    const { node, alter } = await nodeWithTopic(t)
    await alter({ ...tiered, 'local.retention.bytes': '100' })
    t.match(await alter({ 'remote.log.copy.disable': 'true' }), /local.retention.bytes must be -2 or equal/)
    t.equal(await alter({ 'remote.log.copy.disable': 'true', 'local.retention.bytes': '-2' }), 'ok')
    t.match(await alter({ 'remote.storage.enable': 'false' }), /also set remote.log.delete.on.disable=true/)
    node.settings = {}
    await t.rejects(node.restart(), {
      code: 'INVALID_CONFIG',
      detail: /'orders' is tiered, so broker 1 needs/,
    })
    node.settings = store
    await node.start()
    t.equal(await alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }), 'ok')
    node.settings = {}
    await node.restart()
    t.match(await alter(tiered), /start broker 1 with remote.log.storage.system.enable=true/)
  },
)

t.test('the settings in force', async (t) => {
  const settings = new Settings()
  const of = (configs: object) => topicSettings(settings, new Map(Object.entries(configs)))
  // Earlier releases stored these configs, which had no effect there.
  const stored = {
    'local.retention.ms': '1',
    'remote.log.copy.disable': 'true',
    'remote.storage.enable': 'false',
  }
  t.has(of(stored), { remoteStorage: 'off', localRetentionMs: Infinity })
  t.has(of({ ...stored, ...tiered }), { remoteStorage: 'read-only', localRetentionMs: 1 })
  t.has(of({ ...tiered, 'retention.ms': '9' }), {
    remoteStorage: 'on',
    localRetentionMs: 9,
    localRetentionBytes: Infinity,
  })
  settings.set('log.cleanup.policy', 'compact', 'dynamic')
  t.has(
    of(tiered),
    { isCompacted: false, retentionMs: Infinity },
    'a later default does not compact a tiered topic',
  )
  settings.set('remote.log.storage.system.enable', '', 'environment')
  t.equal(settings.get('remote.log.storage.system.enable'), false)
})

t.test("the brokers' retention does not limit the local one of snapshot,delete", async (t) => {
  const { alter } = await nodeWithTopic(t, { 'log.retention.ms': 5000 })
  t.equal(await alter({ ...tiered, 'cleanup.policy': 'snapshot,delete', 'local.retention.ms': '6000' }), 'ok')
})
