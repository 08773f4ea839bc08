/** A controller that was replaced without knowing it must not vouch for its image. */
import t from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { Commands, type CommandsOptions } from '../../../src/broker/controller/commands.ts'
import {
  type ControllerCallTargets,
  serveControllerCalls,
} from '../../../src/broker/controller/controller-calls.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { linkedCalls } from '../cluster/linked-calls.ts'

/** Broker 1 believes that it leads. Returns the commands of broker `nodeId`, and the offsets that it waits for. */
function start(nodeId: number, isReplaced: boolean) {
  const awaited: number[] = []
  const logOf = (id: number) => ({
    executor: { isReady: id === 1, whenApplied: async (offset: number) => awaited.push(offset) > 0 },
    replica: {
      leaderId: 1,
      highWatermark: id === 1 ? 12 : 3,
      confirmLeadership: async () => {
        if (isReplaced || id !== 1) throw new Refused('NOT_LEADER_OR_FOLLOWER')
      },
    },
  })
  const callsOf = linkedCalls()
  const quorum = { describe: () => ({ leaderId: 1, epoch: 1, highWatermark: 12, voters: [], observers: [] }) }
  serveControllerCalls(callsOf(1), { clusterLog: logOf(1), quorum } as unknown as ControllerCallTargets)
  const options = { nodeId, clock: new VirtualClock(), clusterLog: logOf(nodeId), calls: callsOf(nodeId) }
  return { commands: new Commands(options as unknown as CommandsOptions), awaited }
}

for (const [name, nodeId] of [
  ['the controller', 1],
  ['another broker', 2],
] as const) {
  t.test(`${name} catches up only with a leader that a majority confirms`, async (t) => {
    await t.rejects(start(nodeId, true).commands.catchUp(), { code: 'NOT_LEADER_OR_FOLLOWER' })
    const { commands, awaited } = start(nodeId, false)
    await commands.catchUp()
    t.strictSame(awaited, [12])
  })
}
