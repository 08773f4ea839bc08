/** Completes the segment replacements (compaction/segment-swap.ts) that a crash has interrupted. */
import * as names from '../files/names.ts'
import type { LogContext } from '../log-context.ts'

/**
 * Finishes replacing old segments by their compacted copies. Returns the names of the log's files afterwards.
 * @throws Faulted if a file cannot be deleted or renamed
 */
export async function completeSwaps(
  { disk, directory }: Pick<LogContext, 'disk' | 'directory'>,
  fileNames: readonly string[],
): Promise<readonly string[]> {
  if (!fileNames.some((name) => names.offsetsInSwapName(name) !== null)) return fileNames
  // The last process may have ended before the name of the swap file was durable.
  await disk.syncFolder(directory)
  for (const name of fileNames) {
    const swap = names.offsetsInSwapName(name)
    if (swap === null) continue
    // The clean-shutdown marker describes the old segments. Delete it again, in case a power loss brought it back.
    disk.remove(`${directory}/${names.cleanName}`)
    for (const suffix of Object.values(names.segmentSuffixes)) {
      for (const offset of names.offsetsIn(fileNames, suffix)) {
        if (offset >= swap.baseOffset && offset < swap.endOffset)
          disk.remove(`${directory}/${names.offsetName(offset, suffix)}`)
      }
    }
    await disk.syncFolder(directory)
    disk.rename(`${directory}/${name}`, names.segmentPath(directory, swap.baseOffset), 'control')
  }
  return disk.list(directory)
}
