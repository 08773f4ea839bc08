// @isolated counts the promises of the process
import { queryObjects } from 'node:v8'
import t from 'tap'
import { Commands, type CommandsOptions } from '../../../src/broker/controller/commands.ts'
import { Executor } from '../../../src/executor/executor.ts'
import { counters } from '../../executor/counters.ts'
import { Broker } from '../../replica/fixture.ts'

t.test('an attempt to catch up that times out leaves no waiter in the executor', async (t) => {
  const broker = new Broker()
  const { clock } = broker
  const opening = Executor.open({
    machine: counters,
    replica: await broker.open(),
    clock,
    settings: { imageEveryBytes: 1 << 20, imageEveryChanges: 1e6, commandsPendingMax: 100 },
    notLeader: 'NOT_CONTROLLER',
    onEvent: () => {},
  })
  await clock.advance(0)
  const executor = await opening
  t.teardown(() => executor.close())
  const clusterLog = { executor, replica: { highWatermark: 1000, confirmLeadership: async () => {} } }
  const commands = new Commands({ clock, clusterLog } as unknown as CommandsOptions)
  const attempts = 200
  const promisesAfterAttempts = async (): Promise<number> => {
    const all = Promise.all(Array.from({ length: attempts }, () => commands.catchUp()))
    await Promise.all([t.rejects(all, { code: 'REQUEST_TIMED_OUT' }), clock.advance(60_000)])
    return queryObjects(Promise, { format: 'count' })
  }
  const before = await promisesAfterAttempts()
  const growth = (await promisesAfterAttempts()) - before
  t.ok(growth < attempts / 2, `${growth} more promises`)
})
