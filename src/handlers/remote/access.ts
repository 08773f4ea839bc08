/**
 * The access that `lograft topic restore` requires. The ACLs of the old cluster are unknown here, so it takes
 * ClusterAction, as a backup does, and Read on the name under which a topic was uploaded.
 */
import { onCluster, onTopic } from '../../protocol/acl.ts'
import { DiscardHistories } from '../../protocol/apis/discard-histories.ts'
import { ListRemoteTopics } from '../../protocol/apis/list-remote-topics.ts'
import { RestorePartitions } from '../../protocol/apis/restore-partitions.ts'
import { accessTo } from '../access.ts'
import type { ErrorFields } from '../request-parts.ts'

const toReplicate = () => onCluster('ClusterAction')
const asResponse = (error: ErrorFields) => error

export const listRemoteTopicsAccess = accessTo(ListRemoteTopics)
  .whole(toReplicate, asResponse)
  .visible('topics', ({ name }) => (name === null ? toReplicate() : onTopic('Read', name)))

/** The handler itself checks Read, when it has found the old name. */
export const restorePartitionsAccess = accessTo(RestorePartitions)
  .whole(toReplicate, asResponse)
  .whole(({ topic }) => onTopic('AlterConfigs', topic), asResponse)

/** The handler itself checks Delete, when it has found the name of the topic. */
export const discardHistoriesAccess = accessTo(DiscardHistories).whole(toReplicate, asResponse)
