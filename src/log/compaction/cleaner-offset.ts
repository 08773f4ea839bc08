/**
 * The offset up to which a log is clean, in the file `compacted-offset`. Without it, the log is cleaned again. It is
 * synced, because a damaged log cannot be cleaned, and needs the offset to show that its peers' patches are safe.
 * The file `removal-offset` has the same format, and is synced too. So has `marker-bytes`, which is only a hint.
 *
 *     uint32 crc32c of the rest, int64 offset
 */
import { int64At, putInt64 } from '../../base/big-endian.ts'
import { crc32c } from '../../base/crc32c.ts'
import { cleanerOffsetName } from '../files/names.ts'
import { overwriteFile, readHintFile, replaceWholeFile } from '../files/whole-file.ts'
import type { LogFiles } from '../log-context.ts'

const size = 12

/** 0 when the file is missing or damaged. @throws Faulted */
export function readCleanerOffset(context: LogFiles, name = cleanerOffsetName): number {
  const bytes = readHintFile(context, `${context.directory}/${name}`)
  return bytes.length === size && bytes.readUInt32BE(0) === crc32c(bytes.subarray(4)) ? int64At(bytes, 4) : 0
}

/** Stores an offset without a sync. @throws Faulted */
export function writeCleanerOffset(context: LogFiles, offset: number, name = cleanerOffsetName): void {
  overwriteFile(context, `${context.directory}/${name}`, [encode(offset)])
}

/** Stores an offset that is durable once the caller has synced the directory. @throws Faulted */
export async function replaceCleanerOffset(
  context: LogFiles,
  offset: number,
  name = cleanerOffsetName,
): Promise<void> {
  await replaceWholeFile(context, `${context.directory}/${name}`, [encode(offset)])
}

function encode(offset: number): Buffer {
  const bytes = Buffer.alloc(size)
  putInt64(bytes, 4, offset)
  bytes.writeUInt32BE(crc32c(bytes.subarray(4)), 0)
  return bytes
}
