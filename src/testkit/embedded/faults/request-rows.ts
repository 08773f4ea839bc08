/**
 * Most requests are lists of rows, such as topics and their partitions, and the response has a row with an error code
 * for each. This table pairs the lists, so that a fault can select rows and fail them in every version of an API.
 */

export interface RowList {
  readonly of: 'topic' | 'partition' | 'group' | 'other'
  /** The names of the list in the request and in the response. */
  readonly request: string
  readonly response: string
  readonly nested: readonly RowList[]
}

const list =
  (of: RowList['of']) =>
  (request: string, response: string, ...nested: RowList[]): RowList => ({ of, request, response, nested })
const [topics, partitions, groups, others] = [list('topic'), list('partition'), list('group'), list('other')]

const usual = topics('topics', 'topics', partitions('partitions', 'partitions'))
const byIndexes = topics('topics', 'topics', partitions('partitionIndexes', 'partitions'))
const added = partitions('partitions', 'resultsByPartition')

/** An API without lists has one error code. One with several has a different list in different versions. */
export const rowLists = {
  Produce: [topics('topicData', 'responses', partitions('partitionData', 'partitionResponses'))],
  ConditionalProduce: [],
  DiscardSnapshot: [],
  DescribeSnapshots: [],
  AlterSnapshots: [],
  Fetch: [topics('topics', 'responses', partitions('partitions', 'partitions'))],
  ListOffsets: [usual],
  OffsetForLeaderEpoch: [usual],
  DeleteRecords: [usual],
  DescribeProducers: [byIndexes],
  ApiVersions: [],
  Metadata: [topics('topics', 'topics')],
  DescribeCluster: [],
  DescribeQuorum: [],
  CreateTopics: [topics('topics', 'topics')],
  DeleteTopics: [topics('topics', 'responses'), topics('topicNames', 'responses')],
  CreatePartitions: [topics('topics', 'results')],
  DescribeConfigs: [others('resources', 'results')],
  AlterConfigs: [others('resources', 'responses')],
  IncrementalAlterConfigs: [others('resources', 'responses')],
  AlterPartitionReassignments: [topics('topics', 'responses', partitions('partitions', 'partitions'))],
  ListPartitionReassignments: [],
  ElectLeaders: [
    topics('topicPartitions', 'replicaElectionResults', partitions('partitions', 'partitionResult')),
  ],
  CreateAcls: [others('creations', 'results')],
  DeleteAcls: [others('filters', 'filterResults')],
  DescribeAcls: [],
  FindCoordinator: [groups('coordinatorKeys', 'coordinators')],
  JoinGroup: [],
  SyncGroup: [],
  Heartbeat: [],
  LeaveGroup: [],
  ConsumerGroupHeartbeat: [],
  ShareGroupHeartbeat: [],
  // A fault fails these as a whole, which ends the share session.
  ShareFetch: [],
  ShareAcknowledge: [],
  OffsetCommit: [usual],
  OffsetFetch: [byIndexes, groups('groups', 'groups', byIndexes)],
  OffsetDelete: [usual],
  DescribeGroups: [groups('groups', 'groups')],
  ListGroups: [],
  DeleteGroups: [groups('groupsNames', 'results')],
  InitProducerId: [],
  AddPartitionsToTxn: [
    topics('v3AndBelowTopics', 'resultsByTopicV3AndBelow', added),
    others('transactions', 'resultsByTransaction', topics('topics', 'topicResults', added)),
  ],
  AddOffsetsToTxn: [],
  TxnOffsetCommit: [usual],
  EndTxn: [],
  DescribeTransactions: [others('transactionalIds', 'transactionStates')],
  ListTransactions: [],
} satisfies Record<string, readonly RowList[]>

/** The APIs that a fault can name, as Kafka's protocol guide spells them. */
export type FaultApi = keyof typeof rowLists

export function rowListsOf(api: string): readonly RowList[] {
  return Object.hasOwn(rowLists, api) ? rowLists[api as FaultApi] : []
}

export function hasRowsOf(lists: readonly RowList[], of: RowList['of']): boolean {
  return lists.some((one) => one.of === of || hasRowsOf(one.nested, of))
}
