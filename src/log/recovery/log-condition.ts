import * as names from '../files/names.ts'
import { runsOnlyInWal } from '../wal/stranded-runs.ts'
import type { ClosedLogOptions } from './closed-log.ts'
import { hasDoubtfulTail } from './doubtful-tail.ts'
import { segmentFiles } from './dump.ts'
import { gapAtEnd, inspectSegments } from './inspection.ts'
import { inspectState } from './state-inspection.ts'
import { verdictOn } from './verdict.ts'

export type LogCondition =
  /** A start finds nothing but a write that has stopped. */
  | 'intact'
  /** A start writes a damaged file again, and opens the log. */
  | 'rebuilt'
  /** A start truncates a doubtful tail (doubtful-tail.ts), whose intact batches a salvage keeps in the log. */
  | 'doubtful'
  | 'damaged'

export const needsRepair = (condition: LogCondition): boolean =>
  condition === 'doubtful' || condition === 'damaged'

/**
 * Finds what a log that opens may hide, such as corrupt batches in closed segments, or an interrupted salvage. The log
 * must not be open. @throws Faulted
 */
export async function conditionOf(options: ClosedLogOptions, hasPeers: boolean): Promise<LogCondition> {
  const { disk, files, directory } = options
  if (disk.stat(directory) === null) return 'intact'
  const fileNames = disk.list(directory)
  if (fileNames.includes(names.salvagingName)) return 'damaged'
  try {
    const { bounds, flaws, controlLog } = inspectState(options, fileNames, false)
    const segments = segmentFiles(disk, directory)
    const verdicts = new Set(flaws.map((flaw) => verdictOn(flaw, hasPeers)))
    let isDoubtful = false
    let end = Infinity
    for await (const segment of inspectSegments(files, segments, bounds)) {
      for (const flaw of [segment.gap, ...segment.flaws])
        if (flaw !== null) verdicts.add(verdictOn(flaw, hasPeers))
      if (verdicts.has('refuse') || verdicts.has('patch')) return 'damaged'
      isDoubtful ||= await hasDoubtfulTail(files, segment, { segments, bounds, hasPeers })
      end = segment.endOffset
    }
    const written = await options.walFiles.recordsOf(names.logNameOf(directory))
    // A log that ends below its recovery point does not open, whatever the write-ahead log has.
    if (gapAtEnd(end, bounds) === null)
      isDoubtful ||= runsOnlyInWal(written, controlLog.controlEntries, end).length > 0
    if (isDoubtful) return 'doubtful'
    return verdicts.has('rebuild') ? 'rebuilt' : 'intact'
  } finally {
    files.releaseDirectory(directory)
  }
}
