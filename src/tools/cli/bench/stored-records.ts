/** Counts what a topic has stored since a benchmark began. Without `acks=all`, a send can succeed although it stores nothing. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '../../../../client/client.ts'
import { partitionsOf } from '../../../../client/internal.ts'

const pollMs = 10

/** Resolves with the number of missing records, once there are none or no more have been stored for `timeoutMs`. */
export type CountMissing = (sent: number, timeoutMs: number) => Promise<number>

/** The records of other producers count too, and so can hide a loss. */
export async function watchStoredRecords(client: Client, topic: string): Promise<CountMissing> {
  const admin = client.admin()
  const partitions = partitionsOf(await admin.describeTopics([topic]))
  const sumOfEnds = async (): Promise<number> => {
    const ends = await admin.listOffsets(
      partitions.map(({ partition }) => ({ topic, partition, at: 'end' as const })),
    )
    return ends.reduce((sum, { offset }) => sum + Number(offset), 0)
  }
  const before = await sumOfEnds()
  return async (sent, timeoutMs) => {
    for (let stored = 0, grownMs = performance.now(); ; await sleep(pollMs)) {
      const now = (await sumOfEnds()) - before
      if (now > stored) [stored, grownMs] = [now, performance.now()]
      if (stored >= sent || performance.now() - grownMs >= timeoutMs) return Math.max(0, sent - stored)
    }
  }
}
