/** The settings that are defaults of topic settings. */
import { boolean, int, long, type Row, row, text, topic, unlimited } from './row.ts'

/** Kafka's default, the size of the largest array in Java. */
export const recordBytesUnlimited = 2_147_483_639

/** A local retention of -2 stands for the total retention. */
export const sameAsTotal = -2

/** A fact that the controller records. It is stored with the topic's configs, and is not described as one of them. */
export const initialPartitionsConfig = 'lograft.initial.partitions'

const forSnapshots = 'is for single topics, whose applications save snapshots'
const copyLag =
  'How far Kafka lets uploads to the object store lag. It has no effect: lograft uploads a segment when it is closed.'
const throttledReplicas = row<string>(
  'list',
  '',
  'Replicas whose replication a reassignment throttles: PARTITION:BROKER, or * for all.',
  {
    format: {
      pattern: /^(\*|\d+:\d+(,\d+:\d+)*)?$/,
      description: 'a list of PARTITION:BROKER, or * for all',
    },
    migrate: 'never',
  },
)
const topicOnly = <T>(name: string, { ...of }: Row<T>): Row<T> => ({ ...topic(name, of), isTopicOnly: true })

export const topicTable = {
  'log.cleanup.policy': topic(
    'cleanup.policy',
    row<string>(
      'list',
      'delete',
      'How old records are removed: delete, by age and size; compact, all but the latest of each key; both; snapshot, below the oldest ' +
        "snapshot that is kept; or snapshot,delete, which adds the topic's own limits on age and size. An empty list removes nothing.",
      {
        oneOf: [
          'delete',
          'compact',
          'compact,delete',
          'delete,compact',
          '',
          'snapshot,delete',
          'delete,snapshot',
          'snapshot',
        ],
        refusedByBroker: {
          snapshot: forSnapshots,
          'snapshot,delete': forSnapshots,
          'delete,snapshot': forSnapshots,
        },
        migrate: 'always',
      },
    ),
  ),
  'compression.type': topic(
    'compression.type',
    text(
      'producer',
      'The compression of stored batches: as their producer sent them (producer), none (uncompressed), or a codec, with which ' +
        'the broker then compresses them again.',
      { oneOf: ['producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'] },
    ),
  ),
  'compression.gzip.level': topic(
    'compression.gzip.level',
    int(-1, 'The level for compression.type=gzip; -1 is the default of the codec.', { min: -1, max: 9 }),
  ),
  'compression.zstd.level': topic(
    'compression.zstd.level',
    int(3, 'The level for compression.type=zstd.', { min: -131_072, max: 22 }),
  ),
  'log.flush.interval.messages': topic(
    'flush.messages',
    long(
      1,
      'How many records are appended to a partition between two syncs to disk. With 1, the default here, acks=all means that records are ' +
        'synced on a majority of the replicas. With more it means that a majority has written them, and a power loss may lose them.',
      { min: 1 },
    ),
  ),
  'log.flush.interval.ms': topic(
    'flush.ms',
    long(unlimited, 'The longest time between two syncs to disk where flush.messages is above 1, in ms.', {
      min: 0,
    }),
  ),
  'log.index.interval.bytes': topic(
    'index.interval.bytes',
    int(4096, 'The distance between two entries of the offset index, in bytes.', { min: 0 }),
  ),
  'log.index.size.max.bytes': topic(
    'segment.index.bytes',
    int(10_485_760, 'The size of an index, in bytes, at which its segment is closed and a new one begins.', {
      min: 4,
    }),
  ),
  'message.max.bytes': topic(
    'max.message.bytes',
    int(1_048_588, 'The largest record batch that is accepted, after compression, in bytes.', {
      min: 0,
      migrate: 'limit',
    }),
  ),
  'max.decompressed.message.bytes': topic(
    'max.decompressed.message.bytes',
    int(
      recordBytesUnlimited,
      'The largest record that is accepted in a compressed batch, after decompression, in bytes. In any case, a whole batch may decompress to 64 MiB at most, or to `max.message.bytes` if that is larger.',
      { min: 1, max: recordBytesUnlimited, migrate: 'limit' },
    ),
  ),
  'log.message.timestamp.type': topic(
    'message.timestamp.type',
    text(
      'CreateTime',
      'Whether records keep the timestamp of their producer (CreateTime) or get that of the broker (LogAppendTime).',
      {
        oneOf: ['CreateTime', 'LogAppendTime'],
        migrate: 'always',
      },
    ),
  ),
  'log.message.timestamp.before.max.ms': topic(
    'message.timestamp.before.max.ms',
    long(unlimited, "How far a record's timestamp may be behind the broker's clock, in ms.", {
      min: 0,
      migrate: 'limit',
    }),
  ),
  'log.message.timestamp.after.max.ms': topic(
    'message.timestamp.after.max.ms',
    long(3_600_000, "How far a record's timestamp may be ahead of the broker's clock, in ms.", {
      min: 0,
      migrate: 'limit',
    }),
  ),
  'min.insync.replicas': topic(
    'min.insync.replicas',
    int(1, 'How many replicas must be in sync for acks=all. A majority must be in any case.', { min: 1 }),
  ),
  'log.retention.bytes': topic(
    'retention.bytes',
    long(
      -1,
      'The size of a partition, in bytes, above which its oldest segments are removed; -1 for no limit.',
      { negative: -1, migrate: 'limit' },
    ),
  ),
  'log.retention.ms': topic(
    'retention.ms',
    long(604_800_000, 'The age of records, in ms, above which their segment is removed; -1 for no limit.', {
      negative: -1,
      topicMin: -1,
      refusedByBroker: {
        0: 'must not be 0, which would remove the records of every topic; -1 stands for no limit',
      },
      migrate: 'limit',
    }),
  ),
  'lograft.retention.prompt': topic(
    'lograft.retention.prompt',
    boolean(
      true,
      'Whether records are deleted soon after they exceed a limit. Unless they are set, segment.ms and segment.bytes then follow ' +
        'from the retention, and nothing waits for log.retention.check.interval.ms. It defaults to false for topics that were created below feature level 6.',
    ),
  ),
  'log.cleaner.delete.retention.ms': topic(
    'delete.retention.ms',
    long(
      86_400_000,
      'How long a compacted topic keeps tombstones (records with a null value), in ms. A consumer that reads the topic ' +
        'from its beginning has to reach the end in this time, or it may miss a deletion.',
      { min: 0, migrate: 'limit' },
    ),
  ),
  'log.cleaner.min.cleanable.ratio': topic(
    'min.cleanable.dirty.ratio',
    row(
      'double',
      0.5,
      'The part of a compacted log that must be uncompacted before it is compacted again. Lower it for less space, raise it for less work.',
      { min: 0, max: 1 },
    ),
  ),
  'log.cleaner.min.compaction.lag.ms': topic(
    'min.compaction.lag.ms',
    long(0, 'How long a compacted topic keeps every record, from its arrival on, in ms.', {
      min: 0,
      migrate: 'limit',
    }),
  ),
  'log.cleaner.max.compaction.lag.ms': topic(
    'max.compaction.lag.ms',
    long(
      unlimited,
      'The longest time that a record of a compacted topic stays uncompacted, in ms, whatever the ratio is.',
      { min: 1 },
    ),
  ),
  'log.segment.bytes': topic(
    'segment.bytes',
    int(
      1_073_741_824,
      'The size of a segment, in bytes, at which a new one begins. Unless it is set, prompt retention lowers it to a twentieth of retention.bytes, or to 8 KiB if that is more. ' +
        'The default is also lowered to three eighths of lograft.disk.free.bytes.min, usually 96 MiB, so that a full disk can be freed.',
      { min: 1024 },
    ),
  ),
  'lograft.queue': topicOnly(
    'lograft.queue',
    boolean(
      false,
      'Whether the topic is the queue of the share group with the same name. Retention then keeps the records that this group has not finished, ' +
        'and a partition refuses producers once it holds retention.bytes from the oldest of them on. `lograft queue create` sets it.',
      { refusedByBroker: { true: 'is for single topics' } },
    ),
  ),
  'lograft.initial.partitions': topicOnly(
    'lograft.initial.partitions',
    int(
      0,
      'The number of partitions before any were added; 0 if unknown. The controller records it for cleanup.policy=snapshot, so that a table can ' +
        "tell its earlier keys from stray records. It is read-only for Kafka's clients, which get it only if they ask for it by name.",
      { min: 0, migrate: 'limit' },
    ),
  ),
  'lograft.snapshot.keep': topicOnly(
    'lograft.snapshot.keep',
    int(
      1,
      'How many snapshots of each partition are kept with cleanup.policy=snapshot, once their undo period is over.',
      { min: 1 },
    ),
  ),
  'lograft.snapshot.undo.ms': topicOnly(
    'lograft.snapshot.undo.ms',
    long(
      86_400_000,
      'With cleanup.policy=snapshot: the minimum time, in ms, for which the records that a snapshot covers and the snapshots that it replaces ' +
        'are kept. Meanwhile other groups and a standby can still read those records, and `lograft snapshot discard` can undo the snapshot.',
      { min: 0 },
    ),
  ),
  'lograft.snapshot.rollback.ms': topicOnly(
    'lograft.snapshot.rollback.ms',
    long(
      604_800_000,
      'With cleanup.policy=snapshot: for how long, in ms, an unused version keeps its snapshots and holds the log while another version of ' +
        'the same name is in use. Meanwhile its code can be deployed again.',
      { min: 60_000 },
    ),
  ),
  'lograft.snapshot.pin.groups': topicOnly(
    'lograft.snapshot.pin.groups',
    row<string>(
      'list',
      '',
      'With cleanup.policy=snapshot: consumer groups, separated by commas, whose records are kept until they have committed them. With an authorizer, adding a group needs Describe on it.',
    ),
  ),
  'lograft.validate.compressed': topic(
    'lograft.validate.compressed',
    boolean(
      true,
      'Whether compressed batches are decompressed to validate their records. false saves that CPU time, and is only for ' +
        'trusted producers: one malformed batch blocks the consumers of its partition.',
    ),
  ),
  'lograft.value.schema.validation': topicOnly(
    'lograft.value.schema.validation',
    boolean(
      false,
      'Whether to reject records whose value has no schema of the subject TOPIC-value in the registry. The value must begin with the id of the schema; a GUID in a header does not count. An alias stands for its target, and tombstones pass.',
    ),
  ),
  'log.roll.ms': topic(
    'segment.ms',
    long(
      604_800_000,
      'The age of a segment, in ms, at which a new one begins. Unless it is set, prompt retention lowers it to less than a tenth of retention.ms, or to 750 ms if that is more.',
      { min: 1 },
    ),
  ),

  // -- tiered storage ---------------------------------------------------------------------------------------
  'remote.storage.enable': topicOnly(
    'remote.storage.enable',
    boolean(
      false,
      'Whether closed segments are uploaded to the object store. retention.ms and retention.bytes then cover both tiers. Compacted and internal topics cannot be tiered.',
      {
        refusedByBroker: { true: 'is for single topics; a broker has remote.log.storage.system.enable' },
        migrate: 'tiered',
      },
    ),
  ),
  'log.local.retention.bytes': topic(
    'local.retention.bytes',
    long(
      -2,
      'The local size of a tiered partition, in bytes, above which its oldest uploaded segments are removed from the disk; -1 for no limit, -2 for retention.bytes.',
      { min: -2, migrate: 'tiered' },
    ),
  ),
  'log.local.retention.ms': topic(
    'local.retention.ms',
    long(
      -2,
      'The age, in ms, above which the uploaded segments of a tiered topic are removed from the disk; -1 for no limit, -2 for retention.ms.',
      { min: -2, migrate: 'tiered' },
    ),
  ),
  'remote.log.copy.disable': topicOnly(
    'remote.log.copy.disable',
    boolean(
      false,
      'Stops the uploads of a tiered topic. What is uploaded stays readable. The local retention must then be -2, or equal the total retention.',
      { migrate: 'tiered' },
    ),
  ),
  'remote.log.delete.on.disable': topicOnly(
    'remote.log.delete.on.disable',
    boolean(
      false,
      'Must be true for remote.storage.enable to be turned off, which deletes the records that are only in the object store.',
      { migrate: 'tiered' },
    ),
  ),
  'lograft.restore.source': topicOnly(
    'lograft.restore.source',
    text(
      '',
      'Set by `lograft topic restore` until it is complete: the cluster id and topic id of the source. Meanwhile the topic serves no client.',
      {
        format: { pattern: /^([\w-]{1,64}\/[0-9a-f-]{36})?$/, description: 'CLUSTER-ID/TOPIC-ID' },
        migrate: 'never',
      },
    ),
  ),

  // -- accepted for Kafka's users: what these settings ask for holds anyway, or concerns a feature that is off -------
  'compression.lz4.level': topic(
    'compression.lz4.level',
    int(9, 'The level for compression.type=lz4, which has no effect: lograft has one LZ4 level.', {
      min: 1,
      max: 17,
    }),
  ),
  'log.segment.delete.delay.ms': topic(
    'file.delete.delay.ms',
    long(
      60_000,
      'How long Kafka waits before it deletes files, in ms. lograft deletes them at once; a fetch response that has begun can read them for another minute.',
      {
        min: 0,
      },
    ),
  ),
  'log.remote.copy.lag.bytes': topic(
    'remote.copy.lag.bytes',
    long(-1, copyLag, { min: -1, migrate: 'tiered' }),
  ),
  'log.remote.copy.lag.ms': topic('remote.copy.lag.ms', long(0, copyLag, { min: -1, migrate: 'tiered' })),
  'errors.deadletterqueue.group.enable': topicOnly(
    'errors.deadletterqueue.group.enable',
    boolean(
      false,
      'Whether brokers may write the dead letters of share groups to the topic. It must be set on the topic itself.',
    ),
  ),
  'lograft.dead.letters.keep': topicOnly(
    'lograft.dead.letters.keep',
    text(
      'auto',
      'Whether retention keeps the records from the oldest one on that is neither replayed nor dismissed. With auto, it does if the topic has ' +
        'errors.deadletterqueue.group.enable. A consumer sets true on the topic of its deadLetter option. It has no effect on a queue.',
      { oneOf: ['auto', 'true', 'false'], refusedByBroker: { true: 'is for single topics' } },
    ),
  ),
  'log.preallocate': topic(
    'preallocate',
    boolean(
      false,
      'Whether Kafka creates segments as sparse files of their full size. It has no effect: lograft writes zeros ahead of small batches.',
    ),
  ),
  'log.roll.jitter.ms': topic(
    'segment.jitter.ms',
    long(0, 'The maximum jitter that Kafka subtracts from segment.ms, in ms. lograft applies none.', {
      min: 0,
    }),
  ),
  'unclean.leader.election.enable': topic(
    'unclean.leader.election.enable',
    boolean(false, 'Whether a replica that lacks acknowledged records may lead. true is rejected.', {
      refused: {
        true: 'is not supported: without a majority it is unknown which records were acknowledged',
      },
    }),
  ),
  'leader.replication.throttled.replicas': topicOnly(
    'leader.replication.throttled.replicas',
    throttledReplicas,
  ),
  'follower.replication.throttled.replicas': topicOnly(
    'follower.replication.throttled.replicas',
    throttledReplicas,
  ),
}
