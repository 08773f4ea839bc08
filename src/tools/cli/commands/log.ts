/** `lograft log ...`: reads segments, and the write-ahead log behind them, without a broker. */
import { dirname, resolve } from 'node:path'
import { Refused } from '../../../base/errors.ts'
import { brokerDirectories } from '../../../broker/storage/host-directory.ts'
import { parseKeptPath } from '../../../broker/storage/kept-copies.ts'
import { NodeDisk } from '../../../io/node-disk.ts'
import {
  type BatchSummary,
  batchesAcrossDamage,
  batchesOf,
  type FoundBatch,
  recordsOf,
  type SegmentFile,
  type SegmentProblem,
  segmentFiles,
} from '../../../log/recovery/dump.ts'
import { OfflineWal } from '../../../log/recovery/offline-wal.ts'
import type { Finding } from '../../../log/recovery/verify.ts'
import { verifyReplicas } from '../../recovery/stored-replicas.ts'
import { CommandError } from '../errors.ts'
import { count, visibleJson, withSingulars } from '../format.ts'
import { storedRecordToJson } from '../record-format.ts'
import { interruptSignal, print, printJson, printMessage, startProgressBar } from '../terminal.ts'

/**
 * The limit for decompressing one batch. It is far above a broker's usual 64 MiB, so that valid batches are not
 * reported as damaged.
 */
export const expandedBytesMax = 1_073_741_824

/** The error for a path without a log, which would otherwise count as an intact one. */
function noSegments(path: string): CommandError {
  return new CommandError(
    `${path} has no log segments: name a data directory, the directory of a partition in it, or a .log file`,
  )
}

/** Lists the segments, and warns of logs that lack their write-ahead log. */
function listSegments(disk: NodeDisk, path: string): readonly SegmentFile[] {
  const segments = segmentFiles(disk, path)
  const wal = new OfflineWal({ disk, resolve })
  const last = segments.filter(({ nextBaseOffset }) => nextBaseOffset === undefined)
  const [separated, ...others] = last.filter(({ directory }) => wal.isSeparated(directory))
  if (separated !== undefined) {
    printMessage(
      `The newest records may be missing from ${separated.directory}` +
        `${others.length > 0 ? ` and ${count(others.length, 'other log')}` : ''}: after a crash, or while a broker ` +
        'runs, they are only in wal/ of the data directory. Read the log in its data directory.',
    )
  }
  return segments
}

interface DumpFlags {
  readonly records?: boolean
  readonly json?: boolean
}

export async function runLogDump(path: string, flags: DumpFlags): Promise<void> {
  const disk = new NodeDisk()
  const interrupted = interruptSignal()
  const wal = new OfflineWal({ disk, resolve })
  const segments = listSegments(disk, path)
  if (segments.length === 0) throw noSegments(path)
  let damaged = 0
  try {
    for (const segment of segments) {
      // A running broker may have deleted it.
      if (disk.stat(segment.path) === null) continue
      if (!(await printSegment(segment, entriesOf(disk, segment, wal), flags, interrupted))) damaged++
    }
  } finally {
    wal.close()
  }
  const [fault] = wal.faults.values()
  if (fault !== undefined)
    throw new CommandError(`the newest records may not be listed: ${fault.description}`)
  if (damaged > 0)
    throw new CommandError(
      `${count(damaged, 'segment')} with invalid bytes (see above): lograft log verify tells whether data is damaged`,
    )
}

/** A kept copy is read across its damage, as `log recover` reads it. Any other segment ends at its first problem. */
async function* entriesOf(
  disk: NodeDisk,
  segment: SegmentFile,
  wal: OfflineWal,
): AsyncGenerator<FoundBatch | SegmentProblem> {
  if (isKept(segment.directory)) return yield* batchesAcrossDamage(disk, segment)
  const problem = yield* batchesOf(disk, segment, wal)
  if (problem !== null) yield problem
}

/** Resolves with false when the segment has invalid bytes. */
async function printSegment(
  segment: SegmentFile,
  entries: ReturnType<typeof entriesOf>,
  flags: DumpFlags,
  interrupted: AbortSignal,
): Promise<boolean> {
  if (flags.json !== true) await print(`${segment.path}`)
  let isReadable = true
  for await (const entry of entries) {
    if (interrupted.aborted) break
    if ('summary' in entry) {
      if (!(await printBatch(segment, entry, flags))) isReadable = false
      continue
    }
    const { position, detail } = entry
    if (flags.json === true) await printJson({ file: segment.path, position, problem: detail })
    else await print(`  position ${position}: ${detail}`)
    isReadable = false
  }
  return isReadable
}

/** Resolves with false when the records were asked for and cannot be read. */
async function printBatch(segment: SegmentFile, found: FoundBatch, flags: DumpFlags): Promise<boolean> {
  const { summary } = found
  const content = flags.records === true ? contentOf(found) : {}
  if (flags.json === true) await printJson({ file: segment.path, ...summary, ...content })
  else {
    await print(`  ${formatBatch(summary)}`)
    for (const record of content.records ?? []) await print(`    ${visibleJson(JSON.stringify(record))}`)
    if (content.problem !== undefined) await print(`    the records cannot be read: ${content.problem}`)
  }
  return content.problem === undefined
}

function contentOf({ buffer, at }: FoundBatch): { records?: object[]; problem?: string } {
  try {
    return { records: recordsOf(buffer, at, expandedBytesMax).map(storedRecordToJson) }
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return { problem: error.detail }
  }
}

function formatBatch(summary: BatchSummary): string {
  const {
    position,
    bytes,
    baseOffset,
    lastOffset,
    count: records,
    leaderEpoch,
    codec,
    maxTimestamp,
    producerId,
  } = summary
  const producer =
    producerId < 0
      ? ''
      : ` producer ${producerId} epoch ${summary.producerEpoch} sequence ${summary.baseSequence}`
  const flags = `${summary.isTransactional ? ' transactional' : ''}${summary.isControl ? ' control' : ''}`
  return (
    `position ${position} offsets ${baseOffset}-${lastOffset} records ${records} bytes ${bytes} epoch ${leaderEpoch} ` +
    `codec ${codec} ${summary.timestampType} ${maxTimestamp}${producer}${flags}`
  )
}

const forecastTexts = {
  rebuilt: 'a start writes this file again, if the rest of the log is intact',
  doubtful:
    'a start truncates bytes that may hold acknowledged records (see "A doubtful tail" in docs/recovery.md)',
}

export async function runLogVerify(path: string, flags: { json?: boolean }): Promise<void> {
  const disk = new NodeDisk()
  const total = listSegments(disk, path).reduce((bytes, segment) => bytes + segment.bytes, 0)
  const bar = await startProgressBar('verify', total)
  const verified = await verifyReplicas({
    disk,
    resolve,
    path,
    dataDirs: brokerDirectories(disk, path),
    expandedBytesMax,
    onProgress: (bytes) => bar.update(bytes),
  })
  bar.stop()
  const { findings, segments, batches, records, bytes } = verified
  if (segments === 0 && findings.length === 0) throw noSegments(path)
  if (flags.json === true) {
    for (const finding of findings) await printJson(finding)
    await printJson({ segments, batches, records, bytes, findings: findings.length })
  } else {
    for (const finding of findings) await print(withSingulars(formatFinding(finding), process.stdout))
    const summary = `${segments} segments, ${batches} batches, ${records} records, ${bytes} bytes: ${findings.length} findings`
    printMessage(withSingulars(summary, process.stderr))
  }
  for (const forecast of verified.forecasts)
    printMessage(`${forecast.path}: ${forecastTexts[forecast.condition]}`)
  const damage = findings.filter(({ kind }) => kind !== 'torn')
  if (damage.length === 0) return
  throw new CommandError(
    damage.every((finding) => isKept(finding.path) || isKept(dirname(finding.path)))
      ? 'only kept copies are damaged. lograft log kept lists them, and lograft log discard deletes those that you no longer need'
      : 'the log is damaged: copy the directory before you try to repair anything',
  )
}

const isKept = (directory: string): boolean => parseKeptPath(resolve(directory)) !== null

function formatFinding({ kind, path, position, detail }: Finding): string {
  return `${kind} ${path}${position === null ? '' : ` at position ${position}`}: ${detail}`
}
