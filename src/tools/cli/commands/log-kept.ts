/** `lograft log kept` and `discard`: the copies that brokers keep in damaged/ and orphans/. */
import { resolve } from 'node:path'
import { Faulted } from '../../../base/errors.ts'
import { clusterLogName, metadataTopicName } from '../../../broker/partitions/internal-topics.ts'
import { parseDirectory } from '../../../broker/partitions/partition-table.ts'
import { brokerDirectories } from '../../../broker/storage/host-directory.ts'
import {
  bytesUnder,
  type KeptCopy,
  keptCopiesIn,
  parseKeptPath,
  waitsForOperator,
} from '../../../broker/storage/kept-copies.ts'
import { NodeDisk } from '../../../io/node-disk.ts'
import { intactSummaries, segmentFiles } from '../../../log/recovery/dump.ts'
import { topicNamesIn } from '../../recovery/topic-names.ts'
import { type ConfirmFlags, confirm } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import { byteSize, count } from '../format.ts'
import { printJson, printMessage, printTable } from '../terminal.ts'

const disk = new NodeDisk()

export async function runLogKept(dataDir: string, flags: { json?: boolean }): Promise<void> {
  if (disk.stat(`${dataDir}/partitions`) === null)
    throw new CommandError(`${dataDir} is not a data directory`)
  const copies: ListedCopy[] = []
  for (const directory of brokerDirectories(disk, dataDir)) {
    const kept = keptCopiesIn(disk, directory)
    if (kept.length === 0) continue
    const topicNames = await topicNamesIn(disk, directory)
    for (const copy of kept) copies.push(await describeCopy(copy, topicNames))
  }
  if (flags.json === true) for (const copy of copies) await printJson(copy)
  else if (copies.length === 0) printMessage(`${dataDir} has no kept copies.`)
  else {
    const rows = copies.map((copy) => [
      copy.path,
      `${copy.topic ?? '?'}-${copy.partition ?? '?'}`,
      copy.offset === null || copy.endOffset === null ? '-' : `${copy.offset}-${copy.endOffset - 1}`,
      copy.reason,
      copy.keptAt,
      byteSize(copy.bytes),
      copy.waitsForOperator ? 'by you' : 'automatically',
    ])
    await printTable(['PATH', 'PARTITION', 'OFFSETS', 'REASON', 'SINCE', 'SIZE', 'REMOVED'], rows)
  }
}

/** Both are null for a copy without a readable record. */
interface Offsets {
  readonly offset: number | null
  readonly endOffset: number | null
}

interface ListedCopy extends Offsets, Pick<KeptCopy, 'path' | 'reason'> {
  readonly topic: string | null
  readonly partition: number | null
  readonly keptAt: string
  readonly bytes: number
  readonly waitsForOperator: boolean
}

async function describeCopy(copy: KeptCopy, topicNames: ReadonlyMap<string, string>): Promise<ListedCopy> {
  const { topicId = '', index = null } = parseDirectory(copy.name) ?? {}
  return {
    path: copy.path,
    topic: copy.name === clusterLogName ? metadataTopicName : (topicNames.get(topicId) ?? null),
    partition: index,
    ...(await offsetsOf(copy)),
    reason: copy.reason,
    keptAt: new Date(copy.keptAtMs).toISOString(),
    bytes: bytesUnder(disk, copy.path),
    waitsForOperator: waitsForOperator(copy),
  }
}

/** Reads only the first batch, and the last segment that has one. */
async function offsetsOf({ path }: KeptCopy): Promise<Offsets> {
  let offset: number | null = null
  let endOffset: number | null = null
  try {
    const segments = segmentFiles(disk, path)
    for (const segment of segments) {
      for await (const summary of intactSummaries(disk, segment)) {
        offset = summary.baseOffset
        break
      }
      if (offset !== null) break
    }
    for (const segment of segments.toReversed()) {
      for await (const summary of intactSummaries(disk, segment)) endOffset = summary.lastOffset + 1
      if (endOffset !== null) break
    }
    return { offset, endOffset }
  } catch (error) {
    // A running broker may be removing the copy.
    if (error instanceof Faulted) return { offset: null, endOffset: null }
    throw error
  }
}

export async function runLogDiscard(paths: readonly string[], flags: ConfirmFlags): Promise<void> {
  const copies = paths.map(existingCopy)
  const what = count(copies.length, 'copy', 'copies')
  await confirm(`${what} will be deleted, with any records that no other broker has.`, flags)
  for (const { path } of copies) await disk.removeFolder(path)
  printMessage(`Discarded ${what}.`)
}

/** @throws CommandError, so that a mistyped path deletes nothing */
export function existingCopy(path: string): KeptCopy {
  const copy = parseKeptPath(resolve(path))
  if (copy !== null && disk.stat(path)?.isFolder === true) return copy
  throw new CommandError(`${path} is not a kept copy: lograft log kept DATA_DIR lists them`)
}
