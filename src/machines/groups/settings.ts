/** Settings of the groups machine. The broker reads them from settings with Kafka's names. */
export interface GroupSettings {
  /** How long a new group waits for more members. `group.initial.rebalance.delay.ms` */
  readonly groupInitialRebalanceDelayMs: number
  readonly groupMinSessionTimeoutMs: number
  readonly groupMaxSessionTimeoutMs: number
  /** The limit for the members of one group, and also for its pending ids. `group.max.size` */
  readonly groupMaxSize: number
  /** How long a new member's join may stay parked. Then it is removed, as its client may be gone (KAFKA-7610). */
  readonly groupNewMemberJoinTimeoutMs: number
  /** The limit for the groups of one machine. Further groups are refused. */
  readonly groupsMax: number
  readonly consumerGroupMaxSize: number
  readonly shareGroupMaxSize: number
  /** `group.consumer.assignors`. The first is the default. */
  readonly consumerAssignors: readonly string[]
  /** `group.consumer.migration.policy`: 'bidirectional', 'upgrade', 'downgrade' or 'disabled'. */
  readonly migrationPolicy: string
  /** null keeps offsets until their memory is needed. */
  readonly offsetsRetentionMs: number | null
  /** This machine's part of the share 'committed offsets'. */
  readonly offsetsBytesMax: number
  readonly offsetsRetentionCheckIntervalMs: number
  /** The longest metadata of a committed offset, in UTF-16 units, as Kafka counts it. */
  readonly offsetMetadataMaxBytes: number
}

/** Kafka's defaults, except that Kafka limits neither groups nor their size, and expires offsets after seven days. */
export const groupSettingDefaults: GroupSettings = {
  groupInitialRebalanceDelayMs: 3000,
  groupMinSessionTimeoutMs: 6000,
  groupMaxSessionTimeoutMs: 1_800_000,
  groupMaxSize: 1000,
  groupNewMemberJoinTimeoutMs: 300_000,
  groupsMax: 25_000,
  consumerGroupMaxSize: 2_147_483_647,
  shareGroupMaxSize: 1000,
  consumerAssignors: ['uniform', 'range'],
  migrationPolicy: 'bidirectional',
  offsetsRetentionMs: null,
  offsetsBytesMax: Number.POSITIVE_INFINITY,
  offsetsRetentionCheckIntervalMs: 600_000,
  offsetMetadataMaxBytes: 4096,
}
