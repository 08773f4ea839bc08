/** Makes a named snapshot consumer hold the log of a partition, and decides what follows if the brokers refuse a hold. */
import { isSameSeries, type SeriesId, seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { asKafkaError, KafkaError } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { StateSource } from './partition-state.ts'
import { alterSeries, describeSeries, isHoldDenied } from './series.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'

export interface HoldTerms {
  /** The consumer saves snapshots itself, which needs the same rights as a hold. */
  readonly saves: boolean
  /** Ends the retries. */
  readonly isNeeded: () => boolean
}

/** 'held' by another instance of the name; 'exposed' to the snapshots of other names; else 'unheld'. */
type Protection = 'held' | 'exposed' | 'unheld'

const retryMs = 5000
/** Each attempt without the ACL adds a denial to the broker's audit log. */
const unauthorizedRetryMs = 300_000

/**
 * Keeps the records that the consumer's name has not covered with a snapshot. If it may read without a hold, that is
 * requested again in the background.
 * @throws KafkaError
 */
export async function holdLog(cluster: Cluster, source: StateSource, terms: HoldTerms): Promise<void> {
  const { series, topic, partition, allowUnheld } = source
  if (series === null) return
  const denial = await requestHold(cluster, source, series)
  if (denial === null) return
  // Reading has to work on a full disk, because the next snapshot may be what frees it.
  if (terms.saves && denial.code !== 'KAFKA_STORAGE_ERROR') throw denial
  const protection = await protectionOf(cluster, source, series)
  if (protection === 'held') return
  if (protection === 'exposed' && !allowUnheld) {
    const { why, advice } = describeExposure(source, series, denial)
    throw new KafkaError(denial.code, why, { cause: denial, advice, retriable: denial.retriable })
  }
  cluster.settings.logger.warn(
    { ...series, topic, partition, code: denial.code },
    `consumer: ${seriesLabel(series)} does not hold the log of ${partitionName(source)} yet, and keeps trying: ${denial.message}`,
  )
  const retryAfter = ({ code }: KafkaError): void => {
    const delayMs = code === 'TOPIC_AUTHORIZATION_FAILED' ? unauthorizedRetryMs : retryMs
    cluster.scope.setTimer(delayMs, () => void retry()).setAwaited?.(false)
  }
  const retry = async (): Promise<void> => {
    if (!terms.isNeeded()) return
    const failure = await requestHold(cluster, source, series).catch(asKafkaError)
    if (cluster.scope.isCancelled) return
    if (failure !== null) return retryAfter(failure)
    cluster.settings.logger.info(
      { ...series, topic, partition },
      `consumer: ${seriesLabel(series)} now holds the log of ${partitionName(source)}`,
    )
  }
  retryAfter(denial)
}

/** Resolves with the denial, or with null. @throws KafkaError any other failure */
async function requestHold(cluster: Cluster, source: StateSource, id: SeriesId): Promise<KafkaError | null> {
  try {
    await alterSeries(cluster, source, 'open', id)
    return null
  } catch (error) {
    if (!isHoldDenied(error)) throw error
    return asKafkaError(error)
  }
}

/** What becomes of the records that a name needs, after the brokers have refused its hold. */
export async function protectionOf(
  cluster: Cluster,
  source: TopicPartition,
  id: SeriesId,
): Promise<Protection> {
  const topic = await findSnapshottedTopic(cluster, source)
  const hasOwn = (all: readonly SeriesId[]) => all.some((one) => isSameSeries(one, id))
  const { series } = await describeSeries(cluster, topic, source.partition)
  if (hasOwn(series)) return 'held'
  if (series.length === 0 || series.some(({ keepsHistory }) => keepsHistory)) return 'unheld'
  // If the partition was added, the brokers extend the holds of the first one before they delete anything.
  const mayInherit = source.partition > 0 && hasOwn((await describeSeries(cluster, topic, 0)).series)
  return mayInherit ? 'unheld' : 'exposed'
}

export function describeExposure(source: TopicPartition, id: SeriesId, denial: KafkaError) {
  const remedy =
    denial.code === 'KAFKA_STORAGE_ERROR'
      ? 'free disk space first'
      : 'open this name once as a user with Write, in the primary cluster'
  return {
    why: `${seriesLabel(id)} does not hold the log of ${partitionName(source)}, so the snapshots of other names would delete records that it needs (${denial.message})`,
    advice: `${remedy}; or pass allowUnheld to read until the records are deleted`,
  }
}
