/** Completes the swaps of compaction/segment-swap.ts after a crash. */
import * as names from '../files/names.ts'
import type { LogContext } from '../log-context.ts'

/**
 * Completes any swap among `fileNames` that a crash has interrupted. Returns the file names afterwards.
 * @throws Faulted
 */
export async function completeSwaps(
  { disk, directory }: Pick<LogContext, 'disk' | 'directory'>,
  fileNames: readonly string[],
): Promise<readonly string[]> {
  if (!fileNames.some((name) => names.offsetsInSwapName(name) !== null)) return fileNames
  for (const name of fileNames) {
    const swap = names.offsetsInSwapName(name)
    if (swap === null) continue
    // Remove the clean marker, which a power loss may have brought back and which describes the old files.
    disk.remove(`${directory}/${names.cleanName}`)
    for (const suffix of Object.values(names.segmentSuffixes)) {
      for (const offset of names.offsetsIn(fileNames, suffix)) {
        if (offset >= swap.baseOffset && offset < swap.endOffset)
          disk.remove(`${directory}/${names.offsetName(offset, suffix)}`)
      }
    }
    await disk.syncFolder(directory)
    disk.rename(
      `${directory}/${name}`,
      `${directory}/${names.offsetName(swap.baseOffset, names.segmentSuffixes.batches)}`,
    )
  }
  return disk.list(directory)
}
