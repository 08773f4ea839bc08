import { memoryBudget } from './memory-budget.ts'

/** The fraction of the JavaScript heap for each kind of state that clients create. */
export const heapShares = Object.fromEntries(
  Object.entries(memoryBudget.heap).map(([kind, { fraction }]) => [kind, fraction]),
) as Readonly<Record<keyof typeof memoryBudget.heap, number>>

export type StateKind = keyof typeof heapShares

/**
 * How far growth of each priority may fill the share of its kind, as a multiple of that share. Abandoned state stays
 * until it expires, so each priority has a reserve that the lower ones cannot take. Only groups and
 * transactions have growth above `ordinary`.
 */
export const shareCeilings = {
  ordinary: 1,
  /** A share group that is created before its members, as for a queue. */
  declared: 9 / 8,
  /** The first state of a group that has members; a new member of a small group. */
  joined: 5 / 4,
  /** More state for a group or transactional id that was admitted before. */
  established: 3 / 2,
} as const

export type GrowthPriority = keyof typeof shareCeilings
