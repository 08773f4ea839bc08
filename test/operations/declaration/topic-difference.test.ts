import t from 'tap'
import type { DeclaredTopic } from '../../../src/operations/declaration/declaration.ts'
import { differenceOf } from '../../../src/operations/declaration/topic-difference.ts'

type Configs = Record<string, string>

const changeable = { 'retention.ms': '604800000', 'lograft.snapshot.keep': '3' }
const inherited = { ...changeable, 'lograft.queue': 'false' }

/** Returns what a file with these configs would send for a topic with these configs of its own. */
function changesOf(configs: Configs, own: Configs, prunes = false) {
  const at = { path: 'kafka.yaml', line: 1 }
  const sizeLines = { partitions: at, replicationFactor: at }
  const declared: DeclaredTopic = { at, name: 'a', configs, configLines: new Map(), sizeLines, records: [] }
  const overrides = new Map(Object.keys(own).map((name) => [name, null]))
  const state = {
    name: 'a',
    partitions: 1,
    replicationFactors: [1],
    configs: { ...inherited, ...own },
    overrides,
  }
  return Object.fromEntries(differenceOf(declared, state, prunes).configs.map(({ name, to }) => [name, to]))
}

t.test('an inherited value is set if a setting of the brokers could change it', async (t) => {
  t.strictSame(changesOf(inherited, {}), changeable)
})

t.test('a config that only other brokers have is compared too', async (t) => {
  t.strictSame(changesOf({ a: 'TRUE', b: '1', c: 'x' }, { a: 'true', b: '1.0', c: 'y' }), { c: 'x' })
})

t.test('pruning spares a config only if it protects records both before and after', async (t) => {
  const limit = { 'retention.ms': '1000' }
  const limited = { 'cleanup.policy': 'snapshot,delete' }
  t.strictSame(changesOf({}, limit), {})
  t.strictSame(changesOf({}, limit, true), { 'retention.ms': null })
  t.strictSame(changesOf({}, { ...limit, ...limited }, true), {})
  t.strictSame(changesOf(limited, limit, true), { ...limited, 'retention.ms': null })
})
