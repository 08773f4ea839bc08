import t from 'tap'
import { groupConfigOf } from '../../../src/config/group-settings.ts'
import { Settings } from '../../../src/config/settings.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { ListConfigResources } from '../../../src/protocol/apis/list-config-resources.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { alterGroup, groupType } from './group-configs.ts'

async function describe(node: Node, groupId: string, name: string) {
  const { results } = await node.ask(DescribeConfigs, {
    resources: [{ resourceType: groupType, resourceName: groupId, configurationKeys: [name] }],
    includeSynonyms: true,
  })
  return results[0]?.configs[0]
}

const listed = async (node: Node) =>
  (await node.ask(ListConfigResources, { resourceTypes: [groupType] })).configResources.map(
    ({ resourceName }) => resourceName,
  )

t.test('a group config overrides the broker default, survives a restart, and can be deleted', async (t) => {
  const name = 'share.record.lock.duration.ms'
  const node = await Node.start(t, { settings: { [`group.${name}`]: '20000' } })
  t.match(await describe(node, 'g', name), { value: '20000', configSource: 4 })
  t.match(await alterGroup(node, 'g', { [name]: ' +45000 ' }), { error: 'NONE' })
  await node.restart()
  t.match(
    await describe(node, 'g', name),
    whole({
      value: '45000',
      configSource: 8,
      synonyms: [{ name }, { name: `group.${name}`, value: '20000' }, { value: '30000' }],
    }),
  )
  t.match(await describe(node, 'other', name), { value: '20000' })
  t.same(await listed(node), ['g'])
  await alterGroup(node, 'g', { [name]: null })
  t.match(await describe(node, 'g', name), { value: '20000' })
  t.same(await listed(node), [])
})

t.test('invalid group configs are rejected with their cause', async (t) => {
  const node = await Node.start(t, {
    settings: { 'group.share.max.heartbeat.interval.ms': '50000', 'lograft.groups.max': '1' },
  })
  for (const [name, value, message] of [
    ['retention.ms', '1', /is not a group config/],
    ['streams.session.timeout.ms', '50000', /streams groups/],
    ['consumer.session.timeout.ms', '44999', /at least 45000 \(group.consumer.min.session.timeout.ms\)/],
    ['share.delivery.count.limit', '11', /at most 10 \(group.share.max.delivery.count.limit\)/],
    ['share.partition.max.record.locks', 'many', /whole number/],
    ['share.heartbeat.interval.ms', '45000', /must be greater than share.heartbeat.interval.ms/],
    ['share.isolation.level', 'serializable', /one of read_committed/],
    ['share.renew.acknowledge.enable', 'yes', /true or false/],
    ...['none', 'by_duration', 'by_duration:P', 'by_duration:PT', 'by_duration:-PT1H', 'by_duration:P1Y'].map(
      (value) => ['share.auto.offset.reset', value, /earliest, latest, or a duration/] as const,
    ),
  ] as const)
    t.match(await alterGroup(node, 'g', { [name]: value }), { error: 'INVALID_CONFIG', message }, value)
  const valid = { 'share.auto.offset.reset': 'earliest' }
  t.match(await alterGroup(node, '', valid), { error: 'INVALID_REQUEST' })
  t.match(await alterGroup(node, 'g', valid), { error: 'NONE' })
  t.match(await alterGroup(node, 'second', valid), { error: 'POLICY_VIOLATION' })
})

t.test('stored values are clamped to the bounds of the broker, and durations are parsed', async (t) => {
  const share = (name: string, value: string) => groupConfigOf(new Settings(), new Map([[name, value]])).share
  t.equal(share('share.record.lock.duration.ms', '1000').recordLockDurationMs, 15_000)
  t.equal(share('share.delivery.count.limit', '25').deliveryCountLimit, 10)
  t.equal(share('share.auto.offset.reset', 'by_duration:P1DT2H3M4.5S').autoOffsetReset, 93_784_500)
  t.equal(share('share.auto.offset.reset', 'by_duration:pt0s').autoOffsetReset, 0)
})

t.test('a backoff needs a delay, and its cap never shortens that', async (t) => {
  const backoff = (configs: Record<string, string>) => {
    const entries = Object.entries(configs).map(
      ([name, value]) => [`lograft.share.backoff.${name}`, value] as const,
    )
    return groupConfigOf(new Settings(), new Map(entries)).share.backoff
  }
  t.equal(backoff({ type: 'fixed' }), null)
  t.strictSame(backoff({ ms: '50' }), { type: 'exponential', delayMs: 50, maxMs: 3_600_000, jitter: 0 })
  t.strictSame(backoff({ ms: '50', type: 'fixed', 'max.ms': '10', jitter: '0.5' }), {
    type: 'fixed',
    delayMs: 50,
    maxMs: 50,
    jitter: 0.5,
  })
})
