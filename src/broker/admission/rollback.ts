/**
 * Only a controller can admit an older copy of a disk, so a cluster would never start if most of its controllers were
 * older copies, as after snapshots between which brokers have restarted. A refused broker therefore surveys the others,
 * and takes a disk epoch that they accept in two cases:
 *
 *     it is starting   older copies alone leave the controllers without a majority, and it is among the fewest that make one
 *     it is serving    older copies have elected a controller already, and a broker with newer data is left out
 *
 * The first covers only the metadata log: the controller that is then elected decides about the other replicas.
 * A controller that is down or empty does not count as an older copy: it may return with everything.
 */
import { Refused } from '../../base/errors.ts'
import { brokerOf } from '../../base/member.ts'
import { isSuperseded } from '../../machines/cluster/brokers.ts'
import type { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { majority } from '../../raft/quorum.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { DataDirectory } from '../storage/data-directory.ts'

export type DiskSurvey = ReturnType<typeof peerCalls.survey.decodeResponse>
type Registered = DiskSurvey['registered'][number]

/** Stands for a voter whose disk has been replaced. It counts towards the size of the quorum, and never votes. */
const emptySeat = -1

export interface Surveyed {
  readonly dataDirectory: Pick<DataDirectory, 'identity'>
  /** The replica of the metadata log. */
  readonly replica: Replica
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'registrations'>
}

/** This broker's response to a survey. @throws Refused */
export function surveyOf({ dataDirectory, replica, peers }: Surveyed): DiskSurvey {
  const { nodeId: id, clusterId, diskId, diskEpoch, recoveries } = dataDirectory.identity
  if (clusterId === '')
    throw new Refused('NOT_CONTROLLER', 'that broker has not joined the cluster itself yet')
  return {
    ...{ id, diskId, diskEpoch, recoveries },
    hasController: replica.hasLeader && peers.isAlive(replica.leaderId),
    lastEpoch: replica.log.lastEpoch,
    endOffset: replica.log.end,
    voters: replica.membership.voters.map((member) =>
      isSuperseded(member, peers.registrations()) ? emptySeat : brokerOf(member),
    ),
    registered: peers
      .registrations()
      .map(({ id, diskId, diskEpoch = 0, incarnation = 0 }) => ({ id, diskId, diskEpoch, incarnation })),
  }
}

/** The newest registration by which any of `surveys` refuses `broker` as an older copy. */
export function supersededBy(broker: DiskSurvey, surveys: readonly DiskSurvey[]): Registered | undefined {
  return surveys
    .flatMap(({ registered }) => registered)
    .filter(({ id, diskEpoch }) => id === broker.id && diskEpoch > broker.diskEpoch)
    .sort((a, b) => b.diskEpoch - a.diskEpoch)[0]
}

/** Returns the registration that `own` has to take over for an election; null if it is not needed. */
export function neededAs(own: DiskSurvey, others: readonly DiskSurvey[]): Registered | null {
  const all = [own, ...others].sort(
    (a, b) => b.lastEpoch - a.lastEpoch || b.endOffset - a.endOffset || a.id - b.id,
  )
  const registered = supersededBy(own, others)
  if (registered === undefined || all.some(({ hasController }) => hasController)) return null
  const { voters } = all[0] ?? own
  const older = new Set(
    all.filter((one) => voters.includes(one.id) && supersededBy(one, all)).map(({ id }) => id),
  )
  const current = voters.filter((id) => id !== emptySeat && !older.has(id))
  const missing = majority(voters.length) - current.length
  return [...older].slice(0, Math.max(0, missing)).includes(own.id) ? registered : null
}
