/** Why a partition accepts no batches for the moment. */
import { Refused } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { Replica } from '../../replica/replica.ts'

interface AppendTarget {
  readonly name: string
  readonly replica: Replica
  readonly settings: TopicSettings
}

/** The refusal for a batch with acks=all while too few replicas are in sync. */
export function inSyncRefusal({ name, replica, settings }: AppendTarget): Refused | null {
  const { minInsyncReplicas } = settings
  if (minInsyncReplicas <= 1 || !replica.isReady) return null
  const { length } = replica.inSync
  if (length >= minInsyncReplicas) return null
  return new Refused(
    'NOT_ENOUGH_REPLICAS',
    `${length} replicas of ${name} are in sync, and min.insync.replicas is ${minInsyncReplicas}`,
  )
}

/** Records that were accepted before wait for room already. */
export function shortageRefusal({ name, replica }: AppendTarget): Refused | null {
  const { shortage } = replica.log
  return shortage && new Refused('KAFKA_STORAGE_ERROR', `${name} cannot be written now: ${shortage.message}`)
}
