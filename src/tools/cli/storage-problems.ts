/** The part of `cluster status` about unrepaired damage, and the partitions whose writes wait for a repair. */
import type { BrokerStorage } from '../../../client/client.ts'
import { brokerNames } from './format.ts'
import { print, printTable } from './terminal.ts'

export type StorageProblems = ReturnType<typeof storageProblemsOf>

/** @param expected the running brokers that are known to have DescribeStorage */
export function storageProblemsOf(brokers: readonly BrokerStorage[], expected: readonly number[]) {
  return {
    damage: brokers.flatMap(({ nodeId, damage }) => damage.map((row) => ({ nodeId, ...row }))),
    withoutMajority: brokers.flatMap(({ nodeId: leader, withoutMajority }) =>
      withoutMajority.map((row) => ({ ...row, leader })),
    ),
    damageUnknownOn: expected.filter((id) => !brokers.some(({ nodeId }) => nodeId === id)),
  }
}

export async function printStorageProblems(
  { damage, withoutMajority, damageUnknownOn }: StorageProblems,
  rowsMax: number,
): Promise<void> {
  const printRows = async (title: string, header: string[], rows: (string | number)[][]): Promise<void> => {
    if (rows.length === 0) return
    await print(['', title])
    await printTable(['TOPIC', 'PARTITION', ...header], rows.slice(0, rowsMax))
    if (rows.length > rowsMax) await print(`and ${rows.length - rowsMax} more; --json lists all`)
  }
  await printRows(
    'UNREPAIRED DAMAGE (if it stays, see the broker\'s log and "Corrupt bytes" in docs/recovery.md)',
    ['BROKER', 'DAMAGE'],
    damage.map((row) => [
      row.topic ?? '-',
      row.partition < 0 ? '-' : row.partition,
      row.nodeId,
      row.description,
    ]),
  )
  await printRows(
    'partitions that reject acks=all until a majority of their replicas is repaired and in sync',
    ['LEADER'],
    withoutMajority.map(({ topic, partition, leader }) => [topic ?? '-', partition, leader]),
  )
  if (damageUnknownOn.length > 0)
    await print(['', `no report from ${brokerNames(damageUnknownOn)}, so damage there is not listed`])
}
