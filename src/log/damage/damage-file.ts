/**
 * The file `damaged-segments` names the segments that have holes, so that a restart does not hide them until the scrubber
 * returns. It is only a hint, so its faults are ignored, and it is synced only before a clean marker.
 *
 *     uint32 crc32c of the rest, uint8 version, uint32 count, int64 base offsets
 */
import { Faulted } from '../../base/errors.ts'
import { Writer } from '../../base/writer.ts'
import { damagedSegmentsName } from '../files/names.ts'
import { overwriteFile, readHintFile } from '../files/whole-file.ts'
import type { LogFiles } from '../log-context.ts'
import { decodeChecked, decodeList, withChecksum } from '../state/producer-snapshots.ts'

const version = 1

export function readDamagedSegments(log: LogFiles): number[] {
  try {
    const bytes = readHintFile(log, `${log.directory}/${damagedSegmentsName}`)
    return (
      decodeChecked(bytes, version, (reader) => decodeList(reader, () => reader.int64('base offset'))) ?? []
    )
  } catch (error) {
    if (error instanceof Faulted) return []
    throw error
  }
}

export function writeDamagedSegments(log: LogFiles, baseOffsets: readonly number[]): void {
  const path = `${log.directory}/${damagedSegmentsName}`
  const writer = new Writer()
  writer.int8(version)
  writer.uint32(baseOffsets.length)
  for (const baseOffset of baseOffsets) writer.int64(baseOffset)
  try {
    log.disk.remove(path)
    if (baseOffsets.length > 0) overwriteFile(log, path, withChecksum(writer.finish()))
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
  }
}

/** Makes the file durable. A clean marker vouches for all segments, so only this file tells of their holes after it. */
export async function syncDamagedSegments({ disk, files, directory }: LogFiles): Promise<void> {
  try {
    const file = files.open(`${directory}/${damagedSegmentsName}`, 'write', 'control')
    await file.sync().finally(() => file.close())
    await disk.syncFolder(directory)
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
  }
}
