/** The controller's side of an admission. */
import t from 'tap'
import {
  AdmissionDesk,
  type AdmissionDeskOptions,
  type NewDisk,
} from '../../../src/broker/admission/admission-desk.ts'
import { replaceDisk } from '../../../src/machines/cluster/brokers.ts'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

type Admit = (disk: object, from: number) => Promise<NewDisk>

t.test(
  'a topic that is created while a disk replacement commits is not lost with the old disk',
  async (t) => {
    const image = { ...emptyClusterState(), finalizedLevel: newestLevel }
    const create = (id: string): void =>
      image.topics.add({
        name: id,
        id,
        placements: [[1, 2]],
        configs: new Map(),
        reassignments: new Map(),
        histories: new Map(),
      })
    const execute = async (command: Parameters<typeof replaceDisk>[1]) => {
      const { reply } = replaceDisk(image, command)
      create('later')
      return reply
    }
    const served: Admit[] = []
    new AdmissionDesk({
      world: { random: new SeededRandom(1) },
      dataDirectory: { identity: { clusterId: 'cluster', recoveries: 0, voters: [{ id: 2 }] } },
      image,
      clusterLog: { executor: { isReady: true, execute }, replica: { confirmLeadership: async () => {} } },
      quorum: { demote: (_id: number, replace: () => unknown) => replace() },
      peers: { isAlive: () => false, addresses: () => [] },
      calls: { serve: (_: unknown, admit: Admit) => served.push(admit) },
      onEvent: () => {},
    } as unknown as AdmissionDeskOptions)
    create('earlier')

    const request = { diskId: 'new', diskEpoch: 0 }
    const response = await served[1]?.(request, 2)
    t.strictSame(response?.lostReplicas, [{ topicId: 'earlier', index: 0, incarnation: 0 }])
  },
)
