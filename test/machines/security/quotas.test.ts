import t from 'tap'
import { emptyClusterState, replaceClusterState } from '../../../src/machines/cluster/state.ts'
import { describeEntity } from '../../../src/machines/security/quota-entity.ts'
import { Quotas } from '../../../src/machines/security/quotas.ts'
import { entryOf } from '../../handlers/security/quota-cases.ts'

function set(quotas: Quotas, name: string, values: Record<string, number>): void {
  const { entity, ops } = entryOf(name, values)
  quotas.set({ entity, values: ops })
}

t.test("quotas have Kafka's precedence, and a default is not shared between names", async (t) => {
  const [both, user, client] = ["user 'u', client-id 'c'", "user 'u'", "client-id 'c'"]
  const levels = [
    ['user=u client-id=c', both],
    ['user=u client-id', both],
    ['user=u', user],
    ['user client-id=c', both],
    ['user client-id', both],
    ['user', user],
    ['client-id=c', client],
    ['client-id', client],
  ] as const
  const quotas = new Quotas()
  for (const [at, [entity]] of levels.entries()) set(quotas, entity, { producer_byte_rate: at + 1 })
  for (const [at, [entity, sharedBy]] of levels.entries()) {
    const applied = quotas.ofClient('u', 'c').producer_byte_rate
    t.strictSame([applied?.value, describeEntity(applied?.sharedBy ?? [])], [at + 1, sharedBy], entity)
    set(quotas, entity, {})
  }
  t.strictSame(quotas.ofClient('u', 'c'), {})
})

t.test('each key has its own precedence, and an empty client id gets the default', async (t) => {
  const quotas = new Quotas()
  set(quotas, 'user=u', { producer_byte_rate: 1 })
  set(quotas, 'client-id', { producer_byte_rate: 2, consumer_byte_rate: 3 })
  t.match(quotas.ofClient('u', ''), { producer_byte_rate: { value: 1 }, consumer_byte_rate: { value: 3 } })
})

t.test('an installed image replaces the quotas, and invalidates what was cached', async (t) => {
  const [target, source] = [emptyClusterState(), emptyClusterState()]
  set(target.quotas, 'user=removed', { producer_byte_rate: 1 })
  set(source.quotas, 'user=added', { producer_byte_rate: 1 })
  const { revision } = target.quotas
  replaceClusterState(target, source)
  t.strictSame(target.quotas.all(), source.quotas.all())
  t.not(target.quotas.revision, revision)
})
