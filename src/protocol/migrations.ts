/** The rules that `lograft migrate` and its target share (docs/internals/client-and-tools.md#migration). */

/**
 * The states of a topic that a migration has copied. A state is encoded as its index.
 *
 *     copy       It follows its source, and clients may write to it.
 *     standby    It follows its source, and rejects the writes of clients.
 *     agreed     A run has found it equal to its source, so clients may start at any time.
 *     written    A producer has written to it.
 *     promoted   An operator has ended its migration.
 */
export const copyStates = ['copy', 'standby', 'agreed', 'written', 'promoted'] as const
export type TopicCopyState = (typeof copyStates)[number]

export const copyStateOf = (code: number): TopicCopyState => copyStates[code] ?? 'promoted'
export const isFollowing = (state: TopicCopyState | undefined): boolean =>
  state === 'copy' || state === 'standby'
export const isLive = (state: TopicCopyState | undefined): boolean =>
  state === 'written' || state === 'promoted'

export const standbyRefusal = 'the topic is a read-only standby until `lograft cluster promote`'

/**
 * How far the clients of a migration's topics have moved to the target. Only a migration that is 'copying' may delete
 * records, or change topics, configs, ACLs, snapshots and schemas.
 */
export type MigrationPhase = 'copying' | 'agreed' | 'switching' | 'ended'

/** @param states those of the migration's topics */
export function migrationPhaseOf(
  states: readonly (TopicCopyState | undefined)[],
  isPromoted: boolean,
): MigrationPhase {
  if (isPromoted) return 'ended'
  if (states.some(isLive)) return states.some(isFollowing) ? 'switching' : 'ended'
  return states.includes('agreed') ? 'agreed' : 'copying'
}

/** Whether a migration may append records to a topic, and commit offsets for it. */
export const mayAppend = (phase: MigrationPhase, state: TopicCopyState | undefined): boolean =>
  phase !== 'ended' && (isFollowing(state) || (state === 'agreed' && phase === 'agreed'))

/** The topics with one source and one state. */
export interface CopySummary {
  readonly source: string
  readonly state: TopicCopyState
  readonly topics: readonly string[]
  /** The age of the oldest topic. It counts from the migration's start until the copy has been complete once. */
  readonly ageMs: number
  readonly isComplete: boolean
  readonly problems: number
}

const idSeparator = '-migration.'

/** A migration names itself in the software version of its connections (KIP-511), which covers all of Kafka's APIs. */
export const versionWithMigration = (version: string, id: string): string => `${version}${idSeparator}${id}`

export function migrationOfVersion(version: string): string | null {
  const at = version.indexOf(idSeparator)
  return at < 0 ? null : version.slice(at + idSeparator.length)
}

/** The query parameter in which a migration names itself to the schema registry. */
export const migrationParameter = 'lograftMigration'
