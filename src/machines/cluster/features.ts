/**
 * Feature levels: what a cluster may write to disk and send between brokers. Nothing above the cluster's level
 * is written or sent, so every broker can read everything, and a release can be rolled back until the
 * operator finalizes its level.
 * @source KIP-584
 */
import type { ClusterState } from './state.ts'

/** The lowest level at which each feature may be used. A level that has been released never changes. */
export const featureLevels = {
  transactions: 2,
  compaction: 2,
  snapshots: 2,
  finalizedLevels: 3,
  markerConfirmation: 3,
} as const

export type Feature = keyof typeof featureLevels

export const newestLevel = 3

export function isEnabled(state: Readonly<ClusterState>, feature: Feature): boolean {
  return Math.max(2, state.finalizedLevel) >= featureLevels[feature]
}
