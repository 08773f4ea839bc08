/** Discards histories in the object store. Brokers of lograft support this, others do not. */
import { DiscardHistories } from '../../src/protocol/apis/discard-histories.ts'
import { BrokerRefused, expectNoError, InvalidArgument } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { chooseTopic, listedTopics, toRemoteHistory } from './admin-remote-topics.ts'
import { checkHistoryChoice, chooseHistory, type RemoteHistory } from './history-choice.ts'

export interface DiscardHistoriesOptions {
  /** Chooses among several topics with the same name. */
  readonly topicId?: string | undefined
  /** The ids of histories by partition. Defaults to every history of the topic that the cluster does not continue. */
  readonly history?: { readonly [partition: number]: number } | undefined
  /** Only returns what would be discarded, or throws what the real call would. */
  readonly dryRun?: boolean | undefined
}

export interface DiscardedHistory extends RemoteHistory {
  readonly topicId: string
  readonly partition: number
}

/** Each history takes a few requests to the store, so one round stays well below the timeout of a call. */
const historiesPerRound = 10

export async function discardHistories(
  cluster: Cluster,
  name: string,
  clusterId: string,
  options: DiscardHistoriesOptions,
): Promise<DiscardedHistory[]> {
  checkOptions('discardHistories', options, ['topicId', 'history', 'dryRun'])
  checkTopic(name)
  const { history: choice, dryRun = false } = options
  if (typeof choice === 'string')
    throw new InvalidArgument('history must name the ids of histories by partition')
  if (typeof dryRun !== 'boolean') throw new InvalidArgument('dryRun must be true or false')
  const named = await listedTopics(cluster, name)
  const own = named.filter((one) => one.clusterId === clusterId)
  if (own.length === 0) {
    const detail =
      named.length === 0
        ? 'the object store has no history of it other than the current one, or you may not read it'
        : `its histories are those of cluster ${named[0]?.clusterId}, and a cluster deletes only under its own id`
    throw new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name}`, detail, '')
  }
  const { topicId, partitions } = chooseTopic(own, name, options)
  checkHistoryChoice(choice, partitions.length)
  const chosen = partitions.flatMap((row, partition) => {
    const all = row.histories.map(toRemoteHistory)
    const histories =
      choice === undefined
        ? all
        : partition in choice
          ? [chooseHistory(partition, all, choice) ?? []].flat()
          : []
    return histories.map((history) => ({ topicId, partition, ...history }))
  })
  const what = `discarding the histories of topic ${name}`
  for (let from = 0; from < chosen.length; from += historiesPerRound) {
    const histories = chosen.slice(from, from + historiesPerRound)
    await cluster.retry(what, async () => {
      const response = await cluster.request('any', DiscardHistories, {
        topicId,
        histories,
        validateOnly: dryRun,
      })
      expectNoError(response.errorCode, what, response.errorMessage)
    })
  }
  return chosen
}
