/**
 * Decides whether `createQueue` may turn an existing topic into a queue. Sending a job before its queue is declared
 * auto-creates an ordinary topic, and only such a topic is accepted. Any other topic is refused, because a queue would
 * run its records as jobs, limit its size, and delete it when the queue is deleted.
 */
import { autoCreatedConfig } from '../../src/protocol/queues.ts'
import type { Cluster } from '../connection/cluster.ts'
import { committedOffsets } from '../consumer/group-offsets.ts'
import { describeConfigs } from './admin-configs.ts'
import { describeGroup, type GroupListing, listGroups } from './group-descriptions.ts'
import { type Configs, unless } from './queue-parts.ts'
import { startOffsets } from './share-group-offsets.ts'

/** How many groups are described concurrently. Thousands at once would overflow a connection's request queue. */
const groupsAtOnce = 50

export async function isAutoCreated(cluster: Cluster, name: string): Promise<boolean> {
  return (await topicConfig(cluster, name, autoCreatedConfig)) === 'true'
}

/** Returns the reason why an existing topic cannot become a queue; null if the topic seems to hold only jobs. */
export async function otherUseOf(cluster: Cluster, name: string, own: Configs): Promise<string | null> {
  if (!(await isAutoCreated(cluster, name))) return 'it was not created by sending a job'
  // Ignore the throttle configs, because a reassignment may set them on any topic.
  const config = Object.keys(own).find((one) => !one.endsWith('.throttled.replicas'))
  if (config !== undefined) return `it has the config ${config}`
  const policy = await topicConfig(cluster, name, 'cleanup.policy')
  if (policy !== 'delete') return `its cleanup.policy is ${policy}`
  const groups = (await listGroups(cluster, {})).filter(({ groupId }) => groupId !== name)
  for (let at = 0; at < groups.length; at += groupsAtOnce) {
    const some = groups.slice(at, at + groupsAtOnce)
    const isReader = await Promise.all(
      some.map((group) => unless('GROUP_ID_NOT_FOUND', reads(cluster, group, name))),
    )
    const reader = some[isReader.indexOf(true)]
    if (reader !== undefined) return `group ${reader.groupId} reads it`
  }
  return null
}

async function reads(cluster: Cluster, { groupId, type }: GroupListing, topic: string): Promise<boolean> {
  // A user with Describe on the cluster can list groups without being allowed to describe them. Skip such groups.
  const group = await unless('GROUP_AUTHORIZATION_FAILED', describeGroup(cluster, groupId))
  if (group === null) return false
  const offsets = await (type === 'share'
    ? startOffsets(cluster, groupId)
    : committedOffsets(cluster, groupId, null, false))
  return [...offsets, ...group.members.flatMap(({ assignment }) => assignment)].some(
    (one) => one.topic === topic,
  )
}

async function topicConfig(cluster: Cluster, name: string, config: string): Promise<string | null> {
  return (await describeConfigs(cluster, { type: 'topic', name }, [config]))[0]?.value ?? null
}
