// @isolated replaces the global timers
/** Test runners replace the timers of the whole process. */
import { mock } from 'node:test'
import t from 'tap'
import { whole } from '../support/whole.ts'
import { createClient } from './create-client.ts'
import { ScriptedBroker } from './scripted-broker.ts'

t.test('fake timers do not stop the client', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const { now } = performance
  t.teardown(() => {
    mock.timers.reset()
    performance.now = now
  })
  mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'], now: 1_000 })
  performance.now = () => 0
  const client = createClient(t, broker.bootstrap)
  await client.producer({ lingerMs: 5 }).send({ topic: 'orders', value: 'x' })
  t.match(broker.log('orders', 0).records, whole([{ timestamp: 1_000 }]), "the record has the test's date")
  await client.close()
})
