/**
 * Lists the groups of the source, and checks that the list is complete. Each broker of Kafka lists only the groups that
 * it coordinates. So a group whose coordinator is down, or moves during the listing, is omitted without an error.
 */
import { BrokerRefused, type GroupListing } from '../../../client/client.ts'
import { type Cluster, partitionName, partitionsOf } from '../../../client/internal.ts'
import { abridged, noteOn, problemWith, type Remark, wholeCluster } from './findings.ts'
import type { NameSelection } from './selection.ts'
import type { Side } from './side.ts'

export interface SourceGroups {
  readonly groups: ReadonlyMap<string, GroupListing>
  /** Why groups may be missing. */
  readonly gaps: readonly Remark[]
}

const offsetsTopic = '__consumer_offsets'

/** @throws SideError if a broker fails to list its groups, or if coordinators keep moving */
export function listSourceGroups(source: Side, selection: NameSelection): Promise<SourceGroups> {
  return source.call('Describe on the groups', async (admin) => {
    const list = async () => new Map((await admin.listGroups()).map((group) => [group.groupId, group]))
    // A missing group that is selected by its exact name is reported as unmatched.
    if (selection.wildcards.length === 0) return { groups: await list(), gaps: [] }
    const attempt = async (cluster: Cluster): Promise<SourceGroups> => {
      const before = await findCoordinators(cluster)
      const groups = await list()
      const { leaders, gaps } = await findCoordinators(cluster)
      if (leaders === before.leaders) return { groups, gaps }
      throw new BrokerRefused('NOT_COORDINATOR', 'list of groups', 'a coordinator has moved meanwhile')
    }
    return admin.withCluster((cluster) => cluster.retry('list of groups', () => attempt(cluster)), 'migrate')
  })
}

interface Coordinators extends Pick<SourceGroups, 'gaps'> {
  /** A text that changes when a coordinator moves. */
  readonly leaders: string
}

async function findCoordinators(cluster: Cluster): Promise<Coordinators> {
  const { topics, errors } = await cluster.metadata.fetch([offsetsTopic], false)
  const error = errors.get(offsetsTopic)
  if (error === 'TOPIC_AUTHORIZATION_FAILED') return inferCoordinators(cluster)
  if (error !== undefined && error !== 'UNKNOWN_TOPIC_OR_PARTITION')
    throw new BrokerRefused(error, `topic ${offsetsTopic}`)
  const partitions = partitionsOf(topics.values())
  const leaderless = partitions.filter(({ leader }) => leader < 0).map(partitionName)
  const what = `groups may be missing: the source has no leader for ${abridged(leaderless)}`
  return {
    leaders: partitions.map(({ leader, leaderEpoch }) => `${leader}@${leaderEpoch}`).join(),
    gaps:
      leaderless.length === 0 ? [] : [problemWith(wholeCluster, `${what}. Start its brokers, and run again`)],
  }
}

/** For a user who may not see the coordinators, any broker that is down may be one. */
async function inferCoordinators(cluster: Cluster): Promise<Coordinators> {
  const { topics, brokers } = await cluster.metadata.fetch(null, false)
  const live = brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  const down = partitionsOf(topics.values())
    .flatMap(({ replicas }) => replicas)
    .find((nodeId) => !live.includes(nodeId))
  const what = `the user of the source needs Describe on the topic ${offsetsTopic} to confirm that all group coordinators are up`
  const gap =
    down === undefined
      ? noteOn(wholeCluster, what)
      : problemWith(wholeCluster, `groups may be missing: broker ${down} is down, and ${what}`)
  return { leaders: live.join(), gaps: [gap] }
}
