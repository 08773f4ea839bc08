/** A coordinator with as many transactional ids as Flink leaves behind: new ones for every checkpoint. */
import t from 'tap'
import { runSteps } from '../../../src/base/steps.ts'
import { transactionSettingDefaults } from '../../../src/machines/transactions/settings.ts'
import { transactionsMachine } from '../../../src/machines/transactions/transactions.ts'
import { TransactionalClient, TransactionsHarness } from './harness.ts'

const now = { wallMs: 1_700_000_000_000, monotonicMs: 0 }

function withIds(count: number, prefix = 'sink-') {
  const machine = transactionsMachine(transactionSettingDefaults)
  const state = machine.empty()
  machine.onLead(state, now)
  for (let id = 0; id < count; id++) {
    const command = { transactionalId: `${prefix}${id}`, timeoutMs: 1000, current: null, freshProducerId: id }
    const { changes } = machine.decide(state, { type: 'initProducerId', ...command }, now, 1)
    for (const change of changes) machine.apply(state, change)
  }
  return { machine, state }
}

t.test('a coordinator accepts more than 100,000 ids', async (t) => {
  t.equal(withIds(100_001).state.transactions.size, 100_001)
})

t.test('at the limit the least recently used idle id makes room', async (t) => {
  const harness = new TransactionsHarness({ transactionsMax: 3 })
  const client = (id: string) => new TransactionalClient(harness, 0, id)
  const [open, idle, recent] = [client('open'), client('idle'), client('recent')]
  open.init()
  open.add(0)
  idle.init()
  recent.init()
  t.equal(client('new').init(), '1003/0')
  t.same([...harness.state.transactions.keys()], ['open', 'recent', 'new'])
  t.equal(idle.add(0), 'INVALID_PRODUCER_ID_MAPPING', 'as for an expired id')
  t.equal(recent.init(), '1002/1', 'a known id evicts nothing')
  t.equal(harness.state.transactions.size, 3)
})

t.test('long ids expire in changes that fit into a batch', async (t) => {
  const { machine, state } = withIds(100, 'x'.repeat(30_000))
  const later = { wallMs: now.wallMs + transactionSettingDefaults.expirationMs, monotonicMs: 1e9 }
  while (machine.deadline(state) <= later.monotonicMs) {
    const { changes, volatile } = machine.decide(state, { type: 'tick' }, later, 1)
    for (const change of changes) {
      t.ok(machine.changes.encode(change).value.length < 1_000_000)
      machine.apply(state, change)
    }
    for (const change of volatile) machine.applyVolatile(state, change, later)
  }
  t.equal(state.transactions.size, 0)
})

t.test('an image that is encoded in steps holds the state of its first step', async (t) => {
  const { machine, state } = withIds(5000)
  const add = (index: number) =>
    machine.apply(state, {
      ...{ type: 'partitionsAdded', transactionalId: 'sink-0', updatedMs: 1, transactionVersion: 2 },
      partitions: new Map([['events', new Set([index])]]),
    } as const)
  add(0)
  const expected = structuredClone([...state.transactions])
  const steps = machine.image.encodeInSteps?.(state)
  t.equal(steps?.next().done, false)
  add(1)
  machine.apply(state, { type: 'transactionsExpired', transactionalIds: ['sink-4999'] })
  const decoding = steps && machine.image.decodeInSteps?.(runSteps(steps))
  t.equal(decoding?.next().done, false)
  t.same(
    JSON.stringify(decoding && [...runSteps(decoding).transactions], lists),
    JSON.stringify(expected, lists),
  )
})

function lists(_key: string, value: unknown): unknown {
  if (value instanceof Map || value instanceof Set) return [...value]
  return value instanceof Object && !Array.isArray(value) ? Object.entries(value).sort() : value
}
