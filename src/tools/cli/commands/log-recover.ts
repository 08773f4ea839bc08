/** `lograft log recover`: appends the records of a kept copy that its partition lacks. */
import { Client, KafkaError, type Producer } from '../../../../client/client.ts'
import { Cluster, epochEndAtLeader, routeOf, settingsOf } from '../../../../client/internal.ts'
import { clusterLogName } from '../../../broker/partitions/internal-topics.ts'
import { parseDirectory } from '../../../broker/partitions/partition-table.ts'
import type { KeptCopy } from '../../../broker/storage/kept-copies.ts'
import { NodeDisk } from '../../../io/node-disk.ts'
import {
  type BatchSummary,
  batchesAcrossDamage,
  type FoundBatch,
  recordsOf,
  segmentFiles,
} from '../../../log/recovery/dump.ts'
import { schemasTopicName } from '../../../protocol/schemas-topic.ts'
import { readEndTransactionMarker } from '../../../records/end-transaction-marker.ts'
import { RecoveredRanges } from '../../recovery/recovered-ranges.ts'
import { type ConfirmFlags, confirm } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count } from '../format.ts'
import {
  type CopiedRecords,
  NewerValues,
  type RecoveryTarget,
  type TombstoneRules,
  toAppend,
} from '../newer-values.ts'
import { offlineWorld } from '../offline-world.ts'
import { PartitionGaps } from '../partition-gaps.ts'
import { print, printJson, printMessage } from '../terminal.ts'
import { type ClientFlags, withClientOptions } from '../with-client.ts'
import { expandedBytesMax } from './log.ts'
import { existingCopy } from './log-kept.ts'

const disk = new NodeDisk()

interface RecoverFlags extends ClientFlags, ConfirmFlags {
  readonly topic?: string
  readonly fromOffset?: number
  readonly skipCorrupt?: boolean
  readonly fillGaps?: boolean
  readonly absentKeys?: 'append' | 'skip'
  readonly dryRun?: boolean
}

export function runLogRecover(path: string, flags: RecoverFlags): Promise<void> {
  const copy = existingCopy(path)
  return withClientOptions(flags, async (options) => {
    const [client, cluster] = [new Client(options), new Cluster(settingsOf(options))]
    try {
      await recover(client, cluster, copy, flags)
    } finally {
      cluster.close()
      await client.close({ timeoutMs: 5_000 })
    }
  })
}

async function recover(client: Client, cluster: Cluster, copy: KeptCopy, flags: RecoverFlags): Promise<void> {
  const { topicId, index: partition = 0 } = parseDirectory(copy.name) ?? {}
  const topics = await client.admin().listTopics({ internal: true })
  const own = topics.find((one) => one.topicId === topicId)
  const target = flags.topic === undefined ? own : topics.find(({ name }) => name === flags.topic)
  if (copy.name === clusterLogName || own?.isInternal === true || own?.name === schemasTopicName)
    throw new CommandError(`${copy.path} is an internal log, which cannot be merged: repeat the lost changes`)
  if (target === undefined && flags.topic === undefined)
    throw new UsageError(
      `the cluster does not know the topic of ${copy.path}: create one, and name it with --topic`,
    )
  if (target === undefined || partition >= target.partitions.length)
    throw new CommandError(`there is no partition ${partition} of topic ${target?.name ?? flags.topic}`)

  const origin =
    flags.fromOffset === undefined && own !== undefined && partition < own.partitions.length
      ? { topic: own.name, partition }
      : null
  const [first] = origin === null ? [] : await client.admin().listOffsets([{ ...origin, at: 'beginning' }])
  const logStart = first?.offset ?? 0
  const gaps = own && origin && new PartitionGaps(cluster, { ...origin, topicId: own.topicId })
  // A batch was in the partition if it lies below the end that its epoch has there.
  const sharedEnds = new Map<number, number>()
  const isBeyond = async ({ leaderEpoch, lastOffset }: BatchSummary): Promise<boolean> => {
    if (origin === null) return lastOffset >= (flags.fromOffset ?? 0)
    if (!sharedEnds.has(leaderEpoch)) {
      const end = await cluster.retry(`the epochs of ${origin.topic}`, async () =>
        epochEndAtLeader(cluster, await routeOf(cluster, origin), leaderEpoch),
      )
      sharedEnds.set(leaderEpoch, end.leaderEpoch === leaderEpoch ? end.endOffset : 0)
    }
    return lastOffset >= (sharedEnds.get(leaderEpoch) ?? 0)
  }
  const isInGap = async (summary: BatchSummary): Promise<boolean> =>
    !summary.isControl &&
    summary.lastOffset >= logStart &&
    !(await isBeyond(summary)) &&
    (await gaps?.has(summary.lastOffset)) === true
  const isMissing = async (summary: BatchSummary): Promise<boolean> =>
    (await isBeyond(summary)) || (flags.fillGaps === true && (await isInGap(summary)))
  const recovered = new RecoveredRanges(offlineWorld(copy.path).disk, copy, target.topicId)
  const survey = await surveyCopy(batchesIn(copy, flags), isMissing, recovered, logStart)
  const { isCommitted, isRecovered, uncommitted, uncompared, missingFrom, corruptPlaces } = survey
  const name = `${target.name}-${partition}`
  async function* committedBatches(): AsyncGenerator<FoundBatch> {
    for await (const found of batchesIn(copy, flags))
      if (found !== 'corrupt' && !found.summary.isControl && isCommitted(found.summary)) yield found
  }
  async function* copiedRecords(): AsyncGenerator<CopiedRecords> {
    for await (const { summary, buffer, at } of committedBatches()) {
      const isLost = !recovered.has(summary) && (await isMissing(summary))
      yield { records: recordsOf(buffer, at, expandedBytesMax), isLost }
    }
  }
  const findTarget = async (): Promise<RecoveryTarget> => {
    const place = { topic: target.name, topicId: target.topicId, partition }
    if (target !== own) return { ...place, divergence: null }
    for await (const found of batchesIn(copy, flags))
      if (found !== 'corrupt' && (await isBeyond(found.summary)))
        return { ...place, divergence: found.summary.baseOffset }
    return { ...place, divergence: Infinity }
  }
  const deleteRetentionMs = survey.records > 0 ? await deleteRetentionOf(client, target.name) : null
  const newer =
    deleteRetentionMs === null
      ? null
      : await NewerValues.compare(
          cluster,
          await findTarget(),
          tombstoneRules(copy, deleteRetentionMs, flags),
          copiedRecords,
        )
  let records = survey.records - (newer?.superseded ?? 0)
  if (newer !== null && newer.absentKeys > 0 && flags.absentKeys === undefined)
    throw new UsageError(
      `${name} lacks ${count(newer.absentKeys, 'key')} of the copy, which may have been lost, or deleted by tombstones ` +
        'that have expired. Pass --absent-keys skip, or --absent-keys append, which also brings back the deleted ones. ' +
        'To read them first, append the copy to a new topic with --topic',
    )
  if (isRecovered)
    printMessage(
      'Leaving out the records that an earlier run has appended. When you no longer need the copy, ' +
        'delete it with lograft log discard.',
    )
  if (corruptPlaces > 0) printMessage(`Leaving out the records in ${count(corruptPlaces, 'corrupt place')}.`)
  if (uncommitted > 0)
    printMessage(`Leaving out ${count(uncommitted, 'record')} of aborted or open transactions.`)
  if (survey.fragments > 0)
    printMessage(
      `${count(survey.fragments, 'committed transaction')} may be appended only in part: records that precede the copy ` +
        'or a gap in it are not appended, and may have been aborted in the partition. Check the application.',
    )
  if (uncompared > 0)
    printMessage(
      `Leaving out ${count(uncompared, 'record')} below offset ${logStart}, where the partition now starts. It may have ` +
        'deleted them, or never had them: to append them, pass --from-offset with the offset in the event that names this copy.',
    )
  if (flags.fillGaps !== true) await reportGaps(surveyCopy(batchesIn(copy, flags), isInGap, recovered, 0))
  if (missingFrom > 0 && copy.reason !== 'tail' && copy.reason !== 'torn' && flags.fromOffset === undefined)
    printMessage(
      `The copy begins at offset ${missingFrom}, and earlier records may be lost too. If the topic is tiered, they are in ` +
        'its other history: get them with lograft topic restore before you discard that.',
    )
  if (records > 0 && flags.dryRun !== true) {
    await confirm(`${count(records, 'record')} will be appended to ${name}, at new offsets.`, flags)
    const producer = client.producer({ createTopics: false, compression: 'gzip', ...largeRecords })
    // A later run must still be able to append the skipped keys. Its comparison keeps it from repeating this run's records.
    const skipsKeys = flags.absentKeys === 'skip' && (newer?.absentKeys ?? 0) > 0
    records = 0
    for await (const { summary, buffer, at } of committedBatches()) {
      if (recovered.has(summary)) continue
      if (!(await isMissing(summary))) {
        recovered.endRange()
        continue
      }
      const lost = recordsOf(buffer, at, expandedBytesMax)
      const append = async (): Promise<void> => {
        records += await (newer?.append(producer, lost) ?? sendAll(producer, target.name, partition, lost))
      }
      await (skipsKeys ? append() : recovered.add(summary, append))
    }
  }
  const superseded = survey.records - records
  if (superseded > 0)
    printMessage(
      `Leaving out ${count(superseded, 'record')} whose key has a newer value in ${name}, or may have. ` +
        'To read them, append the copy to a new topic with --topic.',
    )
  if (flags.json === true)
    await printJson({
      topic: target.name,
      partition,
      records,
      uncommitted,
      uncompared,
      ...(superseded > 0 && { superseded }),
    })
  else
    await print(
      `${flags.dryRun === true ? 'Would append' : 'Appended'} ${count(records, 'record')} to ${name}.`,
    )
}

/** Returns the number of records. */
async function sendAll(
  producer: Producer,
  topic: string,
  partition: number,
  records: CopiedRecords['records'],
): Promise<number> {
  await Promise.all(records.map((record) => producer.send({ topic, partition, ...toAppend(record) })))
  return records.length
}

/** A broker may keep a copy long after the loss, so the timestamps of its records count as well as its own age. */
function tombstoneRules(
  { keptAtMs }: KeptCopy,
  deleteRetentionMs: number,
  { absentKeys }: RecoverFlags,
): TombstoneRules {
  const horizonMs = Date.now() - deleteRetentionMs
  return {
    expiredBeforeMs: keptAtMs < horizonMs ? Infinity : horizonMs,
    skipsAbsentKeys: absentKeys === 'skip',
  }
}

/** Returns `delete.retention.ms` of a compacted topic, and null for any other. */
async function deleteRetentionOf(client: Client, name: string): Promise<number | null> {
  const configs = await client
    .admin()
    .describeConfigs({ type: 'topic', name }, ['cleanup.policy', 'delete.retention.ms'])
  const configOf = (config: string): string => configs.find((one) => one.name === config)?.value ?? ''
  return configOf('cleanup.policy').includes('compact') ? Number(configOf('delete.retention.ms')) : null
}

/** A failure is only a warning, because a recovery without compaction needs no right to read the partition. */
async function reportGaps(survey: Promise<{ readonly records: number }>): Promise<void> {
  try {
    const { records } = await survey
    if (records === 0) return
    printMessage(
      `Leaving out ${count(records, 'record')} at offsets where the partition has a gap. If a repair or a recovery has ` +
        'given them up, pass --fill-gaps. Compaction leaves such gaps too.',
    )
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    printMessage(`Leaving out any records at offsets where the partition has a gap: ${error.message}`)
  }
}

/** The topic decides which records are too large. */
const largeRecords = { requestBytesMax: 104_857_600, bufferBytesMax: 2 * 104_857_600 }

/**
 * Counts the missing records, and finds the transactions that the copy does not show as committed.
 * @param logStart the offset below which the partition has forgotten its epochs, so that a loss may not show
 */
async function surveyCopy(
  content: ReturnType<typeof batchesIn>,
  isMissing: (batch: BatchSummary) => Promise<boolean>,
  recovered: RecoveredRanges,
  logStart: number,
) {
  /** By producer id: the base offset and number of records of each missing batch in its open transaction. */
  const open = new Map<number, [number, number][]>()
  const leftOut = new Map<number, number>()
  let missing = 0
  let uncompared = 0
  let isRecovered = false
  /** The offset of the first batch, if the partition lacks even that one; else 0. */
  let missingFrom: number | undefined
  let corruptPlaces = 0
  let nextOffset = 0
  /** The producers with a marker since the last gap, whose next transactions are therefore whole; null without a gap. */
  let delimited: Set<number> | null = null
  let fragments = 0
  const leaveOutOpen = (): void => {
    for (const one of [...open.values()].flat()) leftOut.set(...one)
    open.clear()
  }
  for await (const found of content) {
    if (found === 'corrupt') {
      corruptPlaces++
      continue
    }
    const { summary, buffer, at } = found
    if (summary.baseOffset !== nextOffset) {
      // The gap may hold an abort marker, so a later commit says nothing about the open transactions.
      leaveOutOpen()
      delimited = new Set()
    }
    nextOffset = summary.lastOffset + 1
    missingFrom ??= (await isMissing(summary)) ? summary.baseOffset : 0
    const batches = open.get(summary.producerId) ?? []
    if (summary.isControl) {
      if (readEndTransactionMarker(buffer, at)?.isCommit === false)
        for (const one of batches) leftOut.set(...one)
      else if (batches.length > 0 && delimited?.has(summary.producerId) === false) fragments++
      delimited?.add(summary.producerId)
      open.delete(summary.producerId)
    } else if (recovered.has(summary)) {
      isRecovered = true
    } else if (await isMissing(summary)) {
      missing += summary.count
      if (!summary.isTransactional) continue
      batches.push([summary.baseOffset, summary.count])
      open.set(summary.producerId, batches)
    } else if (summary.lastOffset < logStart) uncompared += summary.count
  }
  leaveOutOpen()
  const uncommitted = [...leftOut.values()].reduce((sum, records) => sum + records, 0)
  const isCommitted = ({ baseOffset }: BatchSummary): boolean => !leftOut.has(baseOffset)
  return {
    isCommitted,
    records: missing - uncommitted,
    isRecovered,
    uncommitted,
    uncompared,
    missingFrom: missingFrom ?? 0,
    corruptPlaces,
    fragments,
  }
}

/** @throws CommandError at corrupt bytes, unless they are to be skipped */
async function* batchesIn(
  { path }: KeptCopy,
  { skipCorrupt }: RecoverFlags,
): AsyncGenerator<FoundBatch | 'corrupt'> {
  for (const segment of segmentFiles(disk, path)) {
    for await (const found of batchesAcrossDamage(disk, segment)) {
      if ('summary' in found) yield found
      // A crash may have torn the last batch, which was then never acknowledged.
      else if (segment.nextBaseOffset === undefined && found.isLast && found.detail.startsWith('short'))
        return
      else if (skipCorrupt === true) yield 'corrupt'
      else
        throw new CommandError(
          `${segment.path} is corrupt at position ${found.position}: --skip-corrupt appends the intact records`,
        )
    }
  }
}
