/** The rules for declared topics that `lograft dev`, the test kit and `lograft apply` have in common. */
import { messageOf, Refused } from '../../base/errors.ts'
import type { DeclaredTopic } from './declaration.ts'
import { DeclarationError } from './declaration-error.ts'

export interface TopicSize {
  readonly partitions: number
  /** The distinct replica counts of the partitions. */
  readonly replicationFactors: readonly number[]
}

/** A difference from an existing topic that applying a file cannot remove. */
export interface SizeConflict {
  readonly key: 'partitions' | 'replicationFactor'
  readonly reason: string
}

export function sizeConflictOf(declared: DeclaredTopic, existing: TopicSize): SizeConflict | null {
  const { name, partitions, replicationFactor } = declared
  const exists = `topic '${name}' exists with`
  if (partitions !== undefined && partitions < existing.partitions)
    return { key: 'partitions', reason: `${exists} ${existing.partitions} partitions` }
  const factors = existing.replicationFactors
  if (replicationFactor !== undefined && factors.some((factor) => factor !== replicationFactor))
    return { key: 'replicationFactor', reason: `${exists} a replication factor of ${factors.join(' or ')}` }
  return null
}

/** Points to the config that the broker's message names first, or else to `at`. */
export function topicError(topic: DeclaredTopic, cause: unknown, at = topic.at): DeclarationError {
  const { configLines } = topic
  const reason = cause instanceof Refused ? cause.detail : messageOf(cause)
  const config = reason.match(/\w+(?:[.-]\w+)*/g)?.find((word) => configLines.has(word))
  return new DeclarationError(configLines.get(config ?? '') ?? at, reason, { cause })
}
