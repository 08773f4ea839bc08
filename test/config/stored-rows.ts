/** Every config that the cluster can store, by the name under which AlterConfigs sets it. */
import { groupConfigRows } from '../../src/config/group-settings.ts'
import { dynamicTuning } from '../../src/config/kafka-settings.ts'
import { type Row, text } from '../../src/config/row.ts'
import { table, topicSettingDefaults } from '../../src/config/table.ts'

export interface StoredRow {
  readonly resource: 'broker' | 'topic' | 'group'
  readonly name: string
  readonly row: Row<unknown>
}

export const storedRows: readonly StoredRow[] = [
  ...Object.entries(table)
    .filter(([, row]) => row.scope === 'dynamic')
    .map(([name, row]): StoredRow => ({ resource: 'broker', name, row })),
  ...[...dynamicTuning].map(
    ([name, levels]): StoredRow => ({ resource: 'broker', name, row: text('1', '', levels) }),
  ),
  ...[...topicSettingDefaults].map(
    ([name, setting]): StoredRow => ({ resource: 'topic', name, row: table[setting] }),
  ),
  ...[...groupConfigRows].map(([name, row]): StoredRow => ({ resource: 'group', name, row })),
]
