import { Refused } from '../../base/errors.ts'
import { clusterImage } from '../../machines/cluster/image.ts'
import { allScramCredentials, emptyScramState } from '../../machines/security/scram-credentials.ts'
import { ExportCluster } from '../../protocol/apis/export-cluster.ts'
import { handler } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { exportClusterAccess, withoutCluster } from './access.ts'

export const exportClusterHandler = handler(
  ExportCluster,
  exportClusterAccess,
  ({ includeCredentials }, { broker }) =>
    catchRefused(async () => {
      await broker.controller.catchUp().catch((error: unknown) => {
        throw error instanceof Refused ? new Refused('NOT_CONTROLLER', 'no controller is available') : error
      })
      const { image, leaders } = broker
      const ifAlive = (id = -1): number => (id === broker.nodeId || broker.isAlive(id) ? id : -1)
      return {
        ...noError,
        image: clusterImage.encode(includeCredentials ? image : { ...image, scram: emptyScramState() }),
        omittedCredentials: includeCredentials ? 0 : allScramCredentials(image.scram).length,
        topics: [...image.topics.all()].map(({ id, placements }) => ({
          topicId: id,
          leaders: placements.map((_, index) => ifAlive(leaders.leaderOf(id, index))),
        })),
      }
    }, withoutCluster),
  { isWide: true },
)
