/**
 * The broker's side of `lograft topic discard-history`. It removes only the copies of manifests. The objects follow by
 * the usual rules, so a running cluster with the same id has the notice period to claim them.
 */
import { Refused } from '../base/errors.ts'
import { isTiered } from '../config/tiered-configs.ts'
import { restoreSourceConfig } from '../protocol/apis/restore-partitions.ts'
import { peerCalls } from '../protocol/peer/call-kinds.ts'
import type { PartitionName } from '../remote/manifest-copy.ts'
import type { Broker } from './broker.ts'
import { fromStore, restoringCluster } from './topic-restore.ts'

interface NamedHistory {
  readonly partition: number
  readonly id: number
}

const historiesMax = 1000

/**
 * @param mayDelete whether the caller may delete a topic with this name
 * @throws Refused
 */
export async function discardHistories(
  broker: Broker,
  topicId: string,
  histories: readonly NamedHistory[],
  mayDelete: (topic: string) => boolean,
  validateOnly = false,
): Promise<void> {
  const { clusterId, image, controller } = broker
  if (histories.length > historiesMax)
    throw new Refused('INVALID_REQUEST', `a request discards at most ${historiesMax} histories`)
  await controller.catchUp()
  const own = restoringCluster(broker, 'restore')
  const found: { source: PartitionName; id: number }[] = []
  for (const { partition: index, id } of histories) {
    const source = { clusterId, topicId, index }
    const offered = await fromStore(broker, ({ topics }) => topics.historiesOf(own, source))
    const history = offered.find((one) => one.id === id)
    if (history === undefined) continue
    const name = history.copy?.topicName ?? image.topics.byId(topicId)?.name
    if (name !== undefined && !mayDelete(name))
      throw new Refused(
        'TOPIC_AUTHORIZATION_FAILED',
        'authorization failed: discarding a history needs Delete on the name of its topic',
      )
    await checkUnread(broker, source)
    found.push({ source, id })
  }
  if (validateOnly) return
  for (const { source, id } of found) await fromStore(broker, ({ topics }) => topics.discard(source, id))
  // The objects of a topic that exists are swept by its leaders.
  if (
    own.stateOf(topicId) === 'absent' &&
    (await fromStore(broker, ({ topics }) => topics.isDiscarded(clusterId, topicId)))
  )
    await controller.discardTieredTopic(topicId)
}

/** Refuses while a topic of this cluster that was restored from the partition needs its objects. */
async function checkUnread({ image, calls }: Broker, source: PartitionName): Promise<void> {
  const { clusterId, topicId: sourceId, index } = source
  for (const { id: topicId, name, configs, placements } of [...image.topics.all()]) {
    if (topicId === sourceId || index >= placements.length || !isTiered(configs)) continue
    const isReader =
      configs.get(restoreSourceConfig) === `${clusterId}/${sourceId}` ||
      (await calls.callLeader({ topicId, index }, peerCalls.readsObjectsOf, { topicId, index, sourceId }))
        .reads
    if (isReader)
      throw new Refused(
        'INVALID_REQUEST',
        `topic '${name}' was restored from these objects and still reads them: delete it, or wait until those records have expired`,
      )
  }
}
