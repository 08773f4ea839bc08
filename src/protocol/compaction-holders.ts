/** Why a broker keeps other replicas from removing tombstones and transaction markers. */
const explanations = {
  offline: 'is offline',
  'replica unavailable': 'has not opened its replica',
  reassignment: 'is applying a reassignment',
  compaction: 'has not compacted that far',
} as const

export type HoldReason = keyof typeof explanations

/** For example 'broker 3 is offline'. A reason that a later release has added is shown as it is. */
export function describeHolders(
  holders: readonly { readonly nodeId: number; readonly reason: string }[],
): string {
  const known: Readonly<Record<string, string>> = explanations
  return holders.map(({ nodeId, reason }) => `broker ${nodeId} ${known[reason] ?? `(${reason})`}`).join(', ')
}
