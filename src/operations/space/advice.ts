/** Decides which command frees the disk space of a topic. `cluster status` and the console show the result. */
import type { PartitionRetention } from '../../../client/client.ts'
import { sumOf } from '../../base/sum.ts'
import { listItems } from '../../config/values.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { pinnedGroups, type TopicConfigs, undoMsOf } from '../retention/preview.ts'
import {
  bytesToFree,
  type DiskContents,
  hasAmpleSpace,
  hasCopyableTrim,
  localSegments,
  type ReplicaSize,
  type SpaceNeeds,
  sizeLimitFor,
  sizeOfSegments,
  trimFor,
} from './needs.ts'

export interface TopicOnDisk {
  readonly name: string
  readonly isInternal: boolean
  /** Its replicas on the broker, largest first. */
  readonly replicas: readonly ReplicaSize[]
  readonly needs: SpaceNeeds
  /** If this topic stores the snapshots of another topic, the name of that topic; otherwise null. */
  readonly snapshotsOf: string | null
  /**
   * The topic's configs; null if they could not be read. If this topic stores the snapshots of another topic, these are
   * the configs of that other topic.
   */
  readonly configs: TopicConfigs | null
  /**
   * The segments and retention status of the topic's largest partition on the broker. The value is null if the
   * partition's leader has not reported them.
   */
  readonly largest: PartitionRetention | null
  /** The offset up to which the newest snapshots of all names cover the `largest` partition; null if that is unknown. */
  readonly snapshotOffset: number | null
  /** The names and versions that hold the log of that partition, unless it has only unnamed snapshots. */
  readonly holders?: readonly string[]
}

export interface SpaceAdvice {
  /** A command line for a POSIX shell; null if no command frees the topic's space. */
  readonly command: string | null
  /** What the command does and what it costs, or why there is no command. */
  readonly explanation: string
}

/** A suggested command that frees disk space. Connection flags such as `--bootstrap` are added to `words` later. */
interface Remedy {
  readonly words: readonly string[] | null
  readonly topic?: string
  /** A second command, without which the first frees nothing. */
  readonly next?: Remedy
  readonly explanation: string
}

/**
 * The `retention.ms` or `max.compaction.lag.ms` that the suggested commands set. It is short enough to free space while
 * the operator waits, but not so short that every new record triggers a cleanup.
 */
const shortMs = 10_000
/** Compaction is advised if at least this share of a partition has not been compacted. */
const dirtyShareMin = 0.1
const otherWays = 'Enlarge the disk, or move replicas to other brokers.'
export const withheldCopyWarning =
  'If root or a quota has filled the disk, a trim inside a segment frees nothing: remove other files first, or use `lograft topic empty`.'
const restoreLater = 'Restore the old configs afterwards.'

/**
 * Returns advice for a disk that is full for a reason other than Kafka records, such as kept copies, a quota or other
 * programs' files. Returns null if the records are the main cause.
 */
export function adviseOnDisk(disk: DiskContents): string | null {
  const steps = [adviseOnKeptCopies(disk), adviseOnOtherFiles(disk)].filter((step) => step !== null)
  return steps.length === 0 ? null : steps.join(' ')
}

function adviseOnKeptCopies({ report }: DiskContents): string | null {
  if (report === undefined || report.keptBytes === 0) return null
  const { keptBytes, keptCopies, plan } = report
  const need = plan.missingBytes > 0 ? `, and the broker needs ${plan.missingBytes}` : ''
  const steps = [
    `Kept copies of logs take ${keptBytes} bytes${need}. Free those before you delete any records.`,
  ]
  const pathsOf = (copies: typeof keptCopies) => copies.map(({ path }) => shellWord(path)).join(' ')
  const unique = keptCopies.filter(({ reason }) => reason === 'loss' || reason === 'orphan')
  const spare = keptCopies.filter((copy) => !unique.includes(copy))
  if (spare.length > 0)
    steps.push(
      `If their partitions have a leader and no damage, run \`lograft log discard ${pathsOf(spare)}\` on the broker's machine.`,
    )
  if (unique.length > 0)
    steps.push(
      `No partition has the records in ${pathsOf(unique)}: move them to another disk, or give them up with \`lograft log discard\`.`,
    )
  return steps.join(' ')
}

function adviseOnOtherFiles(disk: DiskContents): string | null {
  if (hasAmpleSpace(disk))
    return 'The file system refuses writes although it has free space. Check its quota and its inodes first.'
  // A broker stops at its minimum, so a disk without a free byte was filled by something else.
  if (disk.freeBytes === 0)
    return 'Other files have taken the last free space. Remove those of other programs or enlarge the disk first: if root has used its reserved blocks (5% of ext4 by default), deletions refill those before the broker gains any space, and only whole segments can be deleted.'
  const keptBytes = disk.report?.keptBytes ?? 0
  if (disk.otherBytes - keptBytes <= disk.logBytes + keptBytes) return null
  return 'Other files take more space than the topics. Remove those of other programs or enlarge the disk first: the commands below act on all brokers, and may not free enough.'
}

/**
 * Returns a command that frees the topic's disk space, with an explanation.
 * @param clusterFlags the connection flags to add to the command, such as `--bootstrap`
 */
export function adviseOnSpace(topic: TopicOnDisk, clusterFlags: readonly string[]): SpaceAdvice {
  const remedy = remedyOf(topic)
  return { command: commandOf(remedy, clusterFlags), explanation: remedy.explanation }
}

function commandOf({ words, topic: name, next }: Remedy, clusterFlags: readonly string[]): string | null {
  if (words === null) return null
  const [group = '', action = '', ...flags] = words
  const operands = name === undefined ? [] : [name]
  // A name that starts with a hyphen would be read as a flag.
  const rest = name?.startsWith('-')
    ? [...flags, ...clusterFlags, '--', ...operands]
    : [...operands, ...flags, ...clusterFlags]
  const command = ['lograft', group, action, ...rest].map(shellWord).join(' ')
  return next === undefined ? command : `${command} && ${commandOf(next, clusterFlags)}`
}

/**
 * Advises on one broker's copy of a topic. A command acts on all brokers, and a trim by a share deletes more with each
 * run. So brokers with the same partitions get the same command: that of the broker which lacks the most space.
 * @param all the topics on all full brokers
 */
export function adviseOnSharedTopic(
  topic: TopicOnDisk,
  all: readonly TopicOnDisk[],
  clusterFlags: readonly string[],
): SpaceAdvice {
  const own = adviseOnSpace(topic, clusterFlags)
  const partitionsOf = ({ replicas }: TopicOnDisk) =>
    replicas
      .map(({ partition }) => partition)
      .sort((a, b) => a - b)
      .join()
  const [neediest = own, ...others] = all
    .filter((other) => other.name === topic.name && partitionsOf(other) === partitionsOf(topic))
    .sort((a, b) => b.needs.missingBytes - a.needs.missingBytes)
    .map((other) => adviseOnSpace(other, clusterFlags))
    .filter(({ command }) => command !== null)
  if (own.command === null || others.length === 0) return own
  return { ...neediest, explanation: `${neediest.explanation} Run it once for all brokers.` }
}

function shellWord(word: string): string {
  return /^\w[\w.,:/=@%-]*$|^[-./][\w.,:/=@-]*$/.test(word)
    ? word
    : `'${word.replaceAll("'", String.raw`'\''`)}'`
}

function remedyOf(topic: TopicOnDisk): Remedy {
  const { name, configs, largest } = topic
  if (name === schemasTopicName) return none(`The schema registry keeps all of its records. ${otherWays}`)
  if (topic.isInternal && topic.snapshotsOf === null)
    return none('The brokers trim this internal topic by themselves.')
  if (configs === null)
    return none(
      'The way to free its space depends on its configs, which need DescribeConfigs and a response.',
    )
  if (topic.snapshotsOf !== null) return forStoredSnapshots(topic.snapshotsOf, configs)
  if (largest === null)
    return none('No leader has described its largest partition. Restore a majority of the replicas.')
  const [oldest] = localSegments(largest)
  if (oldest?.holdAtExpiry === 'open transaction')
    return {
      words: ['transaction', 'list'],
      explanation:
        'An open transaction keeps its records. This lists the transactions; `lograft transaction abort` ends one.',
    }
  if (configs['remote.storage.enable'] === 'true') return forTiered(name, configs, largest)
  if (oldest?.holdAtExpiry === 'pending dead letters')
    return withWarning(
      tooSmall(topic) ?? byTrimming(topic, largest),
      'They are dead letters, whose jobs can then no longer be replayed.',
    )
  if (configs['lograft.queue'] === 'true') return tooSmall(topic) ?? forQueue(topic, largest)
  const policies = listItems(configs['cleanup.policy'] ?? '')
  if (policies.includes('snapshot')) return forSnapshotted(topic, configs, largest)
  if (policies.includes('compact') && dirtyShareOf(largest) >= dirtyShareMin)
    return byCompaction(name, configs)
  if (policies.includes('delete')) {
    const remedy = tooSmall(topic) ?? bySizeLimit(topic, largest) ?? byTrimming(topic, largest)
    if (configs['errors.deadletterqueue.group.enable'] === 'true')
      return withWarning(remedy, 'They are dead letters, whose jobs can then no longer be replayed.')
    return policies.includes('compact')
      ? withWarning(remedy, 'The deleted records include the latest values of keys.')
      : remedy
  }
  if (!policies.includes('compact')) return tooSmall(topic) ?? byTrimming(topic, largest)
  return none(`It is compacted already, so any deletion would lose the latest values of keys. ${otherWays}`)
}

const topicBytesOf = ({ replicas }: TopicOnDisk): number => sumOf(replicas, ({ bytes }) => bytes)

function tooSmall(topic: TopicOnDisk): Remedy | null {
  const missingBytes = Math.ceil(topic.needs.missingBytes)
  if (topicBytesOf(topic) >= missingBytes) return null
  return none(`It is too small to help by itself: the broker needs at least ${missingBytes} more bytes.`)
}

/** Returns null if the segments are so large that retention might delete twice as much as is needed. */
function bySizeLimit(topic: TopicOnDisk, largest: PartitionRetention): Remedy | null {
  const segments = localSegments(largest)
  const segmentBytes = segments.reduce((most, { bytes }) => Math.max(most, bytes), 0)
  const keptBytes = sizeLimitFor(topic.replicas, bytesToFree(topic.needs, topicBytesOf(topic)))
  if (segmentBytes > Math.min(keptBytes / 2, sizeOfSegments(segments) - keptBytes)) return null
  const delay = largest.outlook?.isPrompt === true ? '' : ', at the next retention check'
  return alter(
    topic.name,
    // Retention keeps up to a segment more than its limit.
    { 'retention.bytes': roundDown(keptBytes - segmentBytes, 3) },
    `Deletes the oldest records of every partition above that size${delay}, also on other brokers. ${restoreLater}`,
  )
}

function byTrimming({ name, replicas, needs }: TopicOnDisk, largest: PartitionRetention): Remedy {
  if (largest.highWatermark <= largest.logStart)
    return none(
      `The records of its largest partition are deleted already. If their space stays in use, see the broker's log.`,
    )
  const { percent, partitions } = trimFor(replicas, largest, needs)
  const isTrimmed = hasCopyableTrim(largest, needs.copyBytesMax)
  const offset = largest.logStart + ((largest.highWatermark - largest.logStart) * percent) / 100
  const mayFreeNothing = needs.isExhausted === true && offset < (localSegments(largest)[0]?.endOffset ?? 0)
  if (isTrimmed && mayFreeNothing)
    return none(
      'No byte is free despite an earlier trim, so a further one is unlikely to help. If the broker logs disk.withheld, remove other files, or delete whole segments with `lograft topic empty`.',
    )
  const wait = isTrimmed
    ? ' An earlier trim may still be freeing space: do not run this while the broker logs log.reclaimed.'
    : ''
  const flags = partitions.flatMap((partition) => ['-p', `${partition}`])
  const scope = partitions.length === 0 ? 'every partition' : 'each partition that it names'
  if (percent < 100)
    return {
      words: ['topic', 'trim', '--before', `${percent}%`, ...flags],
      topic: name,
      explanation: `Deletes the oldest ${percent}% of the records of ${scope}.${mayFreeNothing ? ` ${withheldCopyWarning}` : wait}`,
    }
  return {
    words: ['topic', 'empty', ...flags],
    topic: name,
    explanation: `Deletes all records of ${scope}, because a trim would free too little.${wait}`,
  }
}

function withWarning(remedy: Remedy, warning: string): Remedy {
  return remedy.words === null ? remedy : { ...remedy, explanation: `${remedy.explanation} ${warning}` }
}

function byCompaction(name: string, configs: TopicConfigs): Remedy {
  const waitsLonger = Number(configs['min.compaction.lag.ms']) > shortMs
  if (!waitsLonger && Number(configs['max.compaction.lag.ms']) <= shortMs)
    return none(
      "Its compaction is due already. If the broker's log shows log.compaction.failed, enlarge the disk or move replicas to other brokers.",
    )
  return alter(
    name,
    { 'max.compaction.lag.ms': shortMs, ...(waitsLonger && { 'min.compaction.lag.ms': 0 }) },
    `Compacts the topic within a minute, and keeps the latest value of each key. ${restoreLater}`,
  )
}

function forQueue(topic: TopicOnDisk, largest: PartitionRetention): Remedy {
  if (localSegments(largest)[0]?.holdAtExpiry !== 'unfinished jobs')
    return alter(
      topic.name,
      { 'retention.ms': shortMs },
      `Deletes finished jobs, and keeps all others. ${restoreLater}`,
    )
  const warning = 'This gives up unfinished jobs. To keep them, let workers finish them first.'
  return withWarning(byTrimming(topic, largest), warning)
}

function forTiered(name: string, configs: TopicConfigs, largest: PartitionRetention): Remedy {
  if (largest.isUploadFailing === true)
    return none(
      "Its records leave the disk only after their upload, which fails. See remote.upload.failed in the leader's log.",
    )
  const total = Number(configs['retention.bytes'])
  const limit = Math.min(halvingLimitOf(largest) ?? 0, total < 0 ? Infinity : total)
  const resumes = configs['remote.log.copy.disable'] === 'true' && { 'remote.log.copy.disable': 'false' }
  return alter(
    name,
    { 'local.retention.bytes': limit, ...resumes },
    `${resumes ? 'Resumes the uploads, and removes' : 'Removes'} records from the disk once the object store has them. No record is lost.`,
  )
}

function forSnapshotted(
  { name, snapshotOffset, holders = [] }: TopicOnDisk,
  configs: TopicConfigs,
  largest: PartitionRetention,
): Remedy {
  const newestOnly = toKeepOneSnapshot(configs)
  const keepsSeveral = newestOnly !== null
  const isPinned = pinnedGroups(configs).length > 0
  const coversSegment = (localSegments(largest)[0]?.endOffset ?? Infinity) <= (snapshotOffset ?? 0)
  if (coversSegment && (keepsSeveral || isPinned))
    return alter(
      name,
      {
        ...newestOnly,
        ...(isPinned && { 'lograft.snapshot.pin.groups': '' }),
      },
      `Deletes ${keepsSeveral ? 'all snapshots but the newest, and ' : ''}the records that the newest snapshot covers${isPinned ? ', even those that pinned groups have not read' : ''}. ${undoWarning(configs)}${restoreLater}`,
    )
  const endUndo = undoMsOf(configs) > 0 ? alter(name, { 'lograft.snapshot.undo.ms': 0 }, '') : undefined
  // An unnamed snapshot would only add a holder, and only the operator knows which application is gone.
  if (holders.length > 0) {
    const undo = endUndo
      ? ` Covered records stay for the undo period, which \`${commandOf(endUndo, [])}\` ends.`
      : ''
    return none(
      `The snapshots ${holders.join(', ')} hold its log. \`lograft topic retention\` shows from where, and \`lograft snapshot retire\` removes one that is no longer needed.${undo} ${otherWays}`,
    )
  }
  const { partition, highWatermark } = largest
  const file = `./${name}-${partition}.snapshot`
  const undo = endUndo ? ` ${undoWarning(configs)}${restoreLater}` : ''
  const isHeld = Number(configs['lograft.snapshot.keep']) > 1 || isPinned
  const later = isHeld ? ' Older snapshots and pinned groups may still keep the records.' : ''
  return {
    words: [
      'snapshot',
      'save',
      '--partition',
      `${partition}`,
      '--offset',
      `${highWatermark}`,
      '--file',
      file,
    ],
    topic: name,
    ...(endUndo && { next: endUndo }),
    explanation: `Deletes the records of partition ${partition} below offset ${highWatermark}. First write the application's state at that offset to ${file}.${undo}${later}`,
  }
}

function forStoredSnapshots(owner: string, configs: TopicConfigs): Remedy {
  const newestOnly = toKeepOneSnapshot(configs)
  if (newestOnly === null) return none(`It holds only the newest snapshots of ${owner}. ${otherWays}`)
  return alter(
    owner,
    newestOnly,
    `Deletes all snapshots of ${owner} but the newest, and the records that the newest covers. ${undoWarning(configs)}${restoreLater}`,
  )
}

/** The changes after which a topic keeps only its newest snapshot; null if it does so already. */
function toKeepOneSnapshot(configs: TopicConfigs): Record<string, number> | null {
  const changes = {
    ...(Number(configs['lograft.snapshot.keep']) > 1 && { 'lograft.snapshot.keep': 1 }),
    ...(undoMsOf(configs) > 0 && { 'lograft.snapshot.undo.ms': 0 }),
  }
  return Object.keys(changes).length > 0 ? changes : null
}

function undoWarning(configs: TopicConfigs): string {
  return undoMsOf(configs) > 0
    ? 'Without the undo period, groups and a standby lose the covered records that they have not read, and the snapshot can no longer be discarded, so check it first. '
    : ''
}

/**
 * Returns a `retention.bytes` value that deletes about half of a partition. Retention deletes only whole segments, so
 * the result is null if no segment ends between a quarter and three quarters of the partition's size.
 */
function halvingLimitOf(partition: PartitionRetention): number | null {
  const segments = localSegments(partition)
  const half = sizeOfSegments(segments) / 2
  let rest = 2 * half
  let limit = rest
  for (const { bytes } of segments) {
    rest -= bytes
    if (Math.abs(rest - half) < Math.abs(limit - half)) limit = rest
  }
  if (limit === 0 || Math.abs(limit - half) > half / 2) return null
  return roundDown(limit)
}

/** Keeps the leading digits of a size, which is then easier to read. */
function roundDown(bytes: number, digits = 2): number {
  return bytes - (bytes % 10 ** Math.max(0, String(bytes).length - digits))
}

function dirtyShareOf(partition: PartitionRetention): number {
  const segments = localSegments(partition)
  return (
    sizeOfSegments(segments.filter(({ compaction }) => compaction !== 'compacted')) /
    (sizeOfSegments(segments) || 1)
  )
}

function alter(
  topic: string,
  configs: Readonly<Record<string, string | number>>,
  explanation: string,
): Remedy {
  const flags = Object.entries(configs).flatMap(([name, value]) => ['--config', `${name}=${value}`])
  return { words: ['topic', 'alter', ...flags], topic, explanation }
}

const none = (explanation: string): Remedy => ({ words: null, explanation })
