/** Requests about partitions, which only their leaders can serve. */
import { KafkaError } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { sendToLeaders, withRoutes } from '../partitions/leader-queue.ts'
import { itemResult, retryFailedItems } from './item-results.ts'

/**
 * Asks all leaders at the same time, and again for the partitions with a retriable error.
 * @param request resolves to the response's row for each of `items`, in their order
 * @returns the rows by partition name
 * @throws KafkaError the error of the failed partition; PartialFailure when there are several
 */
export async function requestFromLeaders<
  Item extends TopicPartition,
  Row extends { readonly errorCode: number; readonly errorMessage?: string | null },
>(
  cluster: Cluster,
  what: string,
  partitions: readonly Item[],
  request: (leader: number, items: readonly Item[]) => Promise<readonly (Row | undefined)[]>,
): Promise<Map<string, Row>> {
  const found = new Map<string, Row>()
  await retryFailedItems(cluster, what, partitions, async (left) => {
    const queries = await withRoutes(cluster, left)
    const results = await sendToLeaders(cluster.scope, queries, async (leader, items) => {
      const rows = await request(leader, items)
      return items.map((item, i) => {
        const row = rows[i]
        if (row?.errorCode === 0) found.set(partitionName(item), row)
        return itemResult(item, row, `partition ${partitionName(item)}`)
      })
    })
    return results.map((result) => {
      if (result instanceof KafkaError) throw result
      return result
    })
  })
  return found
}
