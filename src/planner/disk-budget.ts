/** How much of a broker's disk moves may use. Pure. */

export interface DiskUsage {
  readonly totalBytes: number
  readonly freeBytes: number
}

/** In bytes. A negative limit refuses even an empty partition. */
export interface DiskBudget {
  /** What the broker may receive. */
  readonly softLimit: number
  /** What it may receive of replicas that have to move and fit nowhere else. */
  readonly hardLimit: number
  /** What it should give away. */
  readonly excess: number
}

export const noSpace: DiskBudget = { softLimit: -1, hardLimit: -1, excess: 0 }

/** A disk is relieved to this many percentage points below the threshold, and is not filled beyond that. */
const marginPercent = 5
const headroomBytesMax = 16 * 2 ** 30

/** The free space that no move uses, however urgent. */
export function headroomOf({ totalBytes }: DiskUsage): number {
  return Math.min(totalBytes / 10, headroomBytesMax)
}

/** `percent` is the threshold. `incoming` and `outgoing` are the bytes that moves in progress add and remove. */
export function diskBudget(disk: DiskUsage, percent: number, incoming: number, outgoing = 0): DiskBudget {
  const used = disk.totalBytes - disk.freeBytes
  const lowMark = (disk.totalBytes * (percent - marginPercent)) / 100
  const hardLimit = disk.freeBytes - headroomOf(disk) - incoming
  const excess = used - outgoing > (disk.totalBytes * percent) / 100 ? used - outgoing - lowMark : 0
  return { softLimit: Math.min(hardLimit, lowMark - used - incoming), hardLimit, excess }
}
