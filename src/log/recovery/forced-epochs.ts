/**
 * Leader epochs for a log that continues after a loss. Clients ignore a leader whose epoch is below one that they know,
 * groups detect the loss by a higher epoch, and the newest epoch may be among what was lost. So these epochs come from
 * the clock, which outruns the elections of any partition: one per second since 2020, which lasts until 2083.
 */
const originMs = Date.UTC(2020, 0)
/** The highest epoch taken from the clock. It leaves room for elections below the limit of an int32. */
const clockEpochMax = 2_000_000_000
/** Added to the epoch, to exceed that of a recent repair on a lost broker whose clock was ahead. */
const recoveryMargin = 60
/** A known epoch that is this far ahead of the clock shows that the clock is wrong. */
const clockLagMax = 3600
/** Added instead if the clock is wrong: more elections than a partition can have had unknown to all survivors. */
const marginWithoutClock = 1_000_000
/** The range of the random step. Above `clockEpochMax` there is room for over 100,000 such steps. */
const restartSpread = 1000
/** A recovery and a burst of elections may put an epoch this far ahead of the clock, which then catches up. */
const leadMax = recoveryMargin + 10

export function epochAfterRepair(knownEpoch: number, nowMs: number): number {
  return Math.max(knownEpoch + 1, clockEpoch(nowMs))
}

/** The epoch with which a log continues after `cluster recover` or `backup restore`. */
export function epochAfterRecovery(knownEpoch: number, nowMs: number): number {
  const byClock = clockEpoch(nowMs)
  const isClockWrong = byClock === 0 || knownEpoch > byClock + clockLagMax
  return Math.max(knownEpoch, byClock) + (isClockWrong ? marginWithoutClock : recoveryMargin)
}

/**
 * The epoch of an election among members whose disks may be older copies (raft/restores.ts). If the clock is behind, a
 * random step makes it unlikely to be that of a lost history.
 * @param random returns a number in [0, 1)
 */
export function epochAfterRestart(knownEpoch: number, nowMs: number, random: () => number): number {
  const byClock = clockEpoch(nowMs)
  if (byClock > 0 && knownEpoch <= byClock + leadMax) return epochAfterRepair(knownEpoch, nowMs)
  return knownEpoch + recoveryMargin + Math.floor(random() * restartSpread)
}

/** Whether a log that is at `epoch` may have taken an epoch from the clock since `wallMs`, as it does after a restore. */
export function mayHaveSkippedSince(epoch: number, wallMs: number): boolean {
  return epoch + recoveryMargin >= clockEpoch(wallMs)
}

/** The seconds since 2020; 0 for a time that cannot be right. */
function clockEpoch(nowMs: number): number {
  const seconds = Math.floor((nowMs - originMs) / 1000)
  return seconds > 0 && seconds <= clockEpochMax ? seconds : 0
}
