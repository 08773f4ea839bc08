/** Says why a topic with these cleanup policies cannot be emptied. The console uses it too, so it imports nothing. */

export function emptyingObstacle(policies: readonly string[]): string | null {
  if (policies.includes('snapshot'))
    return 'its snapshots would stay, without the records that follow them. Records are deleted once the snapshots of every name cover them: lograft topic retention shows what holds them'
  if (policies.includes('compact') && !policies.includes('delete'))
    return 'compaction keeps the latest value of every key. Set cleanup.policy to compact,delete first'
  return null
}
