/** The findings that catch more than one planted bug. */

export const lostAtRestart = /were durable, and after a restart the log ends/
/** An acknowledged record is missing, or another record has its offset. */
export const lostWrite = /^(lost-write|unseen|inconsistent-offsets) /
export const duplicate = /^duplicate |was acknowledged again at/
export const twoLeaders = /leads epoch \d+, and so does/
export const incompleteLeader = /leads epoch \d+ with \d+, where \d+ were committed/
export const minorityCommit = /is committed, and durable on .* only/
export const overestimatedVoter = /: counts on \d+ of/
export const committedTwice = /was committed in epoch \d+, and is again/
export const releasedBuffer =
  /(writes|appends) a released buffer|must hold: (each reference is released once|a queued batch does not change)/
/** A log holds or serves bytes other than those that were appended there. */
export const wrongBytes =
  /released buffer|magic -?\d+|fails its checksum|where \d+ should be|a batch of -?\d+ bytes|were durable, and after a restart/
