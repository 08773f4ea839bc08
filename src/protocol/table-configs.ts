/** The topic configs that decide whether a table's state is kept. Whoever may read the topic may describe them. */
export const tableStorageConfigs: readonly string[] = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'lograft.snapshot.undo.ms',
  'lograft.initial.partitions',
]
