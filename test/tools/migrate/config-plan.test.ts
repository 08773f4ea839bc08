import t from 'tap'
import { hidesConfigs, planConfigs, type TargetTopic } from '../../../src/tools/migrate/config-plan.ts'
import { whole } from '../../support/whole.ts'

type Values = Record<string, string | null>

const unlimited = '9223372036854775807'
const defaults = {
  'cleanup.policy': 'delete',
  'retention.ms': '604800000',
  'retention.bytes': '1000',
  'max.message.bytes': '1048588',
  'message.timestamp.type': 'CreateTime',
  'message.timestamp.before.max.ms': unlimited,
  'message.timestamp.after.max.ms': '3600000',
}

function plan(own: Values, inherited: Values = {}, present: Values = {}, target: Partial<TargetTopic> = {}) {
  const entries = (values: Values) => Object.entries(values).map(([name, value]) => ({ name, value }))
  const source = [
    ...entries(inherited).map((entry) => ({ ...entry, source: 'static' as const, isDefault: false })),
    ...entries(own).map((entry) => ({ ...entry, source: 'topic' as const, isDefault: false })),
  ]
  const configs = entries({ ...defaults, ...present }).map((entry) => ({
    ...entry,
    source: entry.name in present ? ('topic' as const) : ('default' as const),
  }))
  return planConfigs(source, { configs, replicationFactor: 1, hasObjectStore: false, ...target })
}

t.test("a topic's own configs are copied, even if they delete more", async (t) => {
  const own = { 'retention.ms': '1000', 'message.timestamp.type': 'LogAppendTime' }
  t.strictSame(plan(own), { changes: own, notes: [], defaults: [] })
})

t.test(
  "an inherited config is set only where the target's default would delete or refuse more",
  async (t) => {
    const protective = {
      'retention.bytes': '-1',
      'max.message.bytes': '5000000',
      'cleanup.policy': 'compact',
      'message.timestamp.after.max.ms': unlimited,
    }
    const harmless = { 'retention.ms': '1000', 'segment.bytes': '2048', 'flush.messages': unlimited }
    t.strictSame(plan({}, { ...protective, ...harmless }).changes, protective)
    t.strictSame(plan({}, harmless).defaults, [{ name: 'retention.ms', source: '1000', target: '604800000' }])
  },
)

t.test("a short retention that the source has removed gives way to the source's default", async (t) => {
  const inherited = { 'retention.ms': '604800000' }
  t.strictSame(plan({}, inherited, { 'retention.ms': '1000' }).changes, inherited)
})

t.test('a different spelling of a value is no change', async (t) => {
  const own = { 'cleanup.policy': 'delete,compact', 'min.cleanable.dirty.ratio': '1.0E-4' }
  const present = { 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0.0001' }
  t.strictSame(plan(own, {}, present).changes, {})
})

t.test("Kafka 3's limit on timestamps becomes the two limits that replace it", async (t) => {
  t.strictSame(plan({ 'message.timestamp.difference.max.ms': '5' }), {
    changes: { 'message.timestamp.before.max.ms': '5', 'message.timestamp.after.max.ms': '5' },
    notes: [],
    defaults: [],
  })
})

t.test('each config that is left out or lowered gets a note', async (t) => {
  const own = {
    'confluent.placement.constraints': '{}',
    'unclean.leader.election.enable': 'true',
    'leader.replication.throttled.replicas': '0:7',
    'remote.storage.enable': 'true',
    'vendor.secret': null,
    'min.insync.replicas': '2',
  }
  const { changes, notes } = plan(own)
  t.strictSame(changes, { 'min.insync.replicas': '1' })
  t.match(notes, whole(Object.keys(own)))
  t.match(notes[1], 'its value is true, and that is not supported')
  t.match(plan(own, {}, {}, { replicationFactor: 3, hasObjectStore: true }).changes, {
    'min.insync.replicas': '2',
    'remote.storage.enable': 'true',
  })
})

t.test("an own config is set although it equals the target's default", async (t) => {
  t.strictSame(plan(defaults).changes, defaults)
  t.strictSame(plan(defaults, {}, defaults).changes, {})
})

t.test('a config that only the target sets gets a note', async (t) => {
  t.strictSame(plan({}, { 'retention.ms': '5' }, { 'retention.ms': '-1', 'lograft.queue': 'true' }).notes, [
    "only the target sets retention.ms=-1, and keeps it; the source's default is 5",
    'only the target sets lograft.queue=true, and keeps it',
  ])
})

t.test('a hidden value counts only if the target needs it', async (t) => {
  const hides = (name: string) => hidesConfigs([{ name, value: null, source: 'topic', isDefault: false }])
  t.strictSame([hidesConfigs([]), hides('retention.ms'), hides('vendor.secret')], [true, true, false])
})
