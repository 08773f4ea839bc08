import t from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { Commands, type CommandsOptions } from '../../../src/broker/controller/commands.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

t.test('a command that may have taken effect never ends with an error that says it has not', async (t) => {
  for (const first of ['REQUEST_TIMED_OUT', 'NOT_CONTROLLER'] as const) {
    const clock = new VirtualClock()
    let attempts = 0
    const commands = new Commands({
      nodeId: 1,
      clock,
      clusterLog: { executor: { isReady: false }, replica: { leaderId: 2, fault: null } },
      peers: { isAlone: false },
      calls: { call: () => Promise.reject(new Refused(attempts++ === 0 ? first : 'NOT_CONTROLLER', 'no')) },
      host: { diskHealth: { mayLackMetadata: false } },
    } as unknown as CommandsOptions)
    const executing = commands.execute({ type: 'discardTieredTopic', id: 'any' }, 100)
    await Promise.all([t.rejects(executing, { code: first }), clock.advance(200)])
    t.ok(attempts > 1)
  }
})
