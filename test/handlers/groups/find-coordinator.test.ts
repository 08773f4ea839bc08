import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { startGroups, versionsOf } from '../groups-fixture.ts'

t.test(
  'FindCoordinator creates the topic of the groups and names the leader, in every version',
  async (t) => {
    for (const version of versionsOf(FindCoordinator)) {
      const groups = startGroups()
      const found = async () => {
        const response = await groups.ask(
          FindCoordinator,
          version,
          (version < 4
            ? { key: 'g', ...(version >= 1 ? { keyType: 0 } : {}) }
            : { coordinatorKeys: ['g'], keyType: 0 }) as never,
        )
        return version < 4 ? response : response.coordinators[0]
      }
      t.match(await found(), { errorCode: 0, nodeId: 1, host: 'one.example', port: 9092 })
      t.equal(groups.led.length, 1)
      groups.leader.leaderId = 2
      t.match(
        await found(),
        { errorCode: 0, nodeId: 2, host: 'two.example', port: 9092 },
        'the leader coordinates',
      )
      for (const nobody of [-1, 3]) {
        groups.leader.leaderId = nobody
        t.match(await found(), { errorCode: errorCode('COORDINATOR_NOT_AVAILABLE'), nodeId: -1, port: -1 })
      }
      groups.leader.leaderId = 1
    }
  },
)
