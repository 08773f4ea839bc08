import { Faulted, Refused } from '../../base/errors.ts'
import { readChanges } from '../../executor/replay.ts'
import type { Log } from '../../log/log.ts'
import { clusterChanges } from '../../machines/cluster/changes.ts'
import type { RegisteredBroker } from '../../machines/cluster/state.ts'

/**
 * The newest registration of each broker in the cluster's log, committed or not. After a restart the image lacks the
 * tail of the log until there is a leader, and an older copy of a disk must not help to elect that leader.
 */
export async function readLoggedPeers(log: Log): Promise<RegisteredBroker[]> {
  const brokers = new Map<number, RegisteredBroker>()
  try {
    for (let offset = log.start, { end } = log; offset < end; ) {
      const read = await readChanges(log, offset, end, (key, value) => clusterChanges.decode(key, value))
      for (const { change } of read.changes) {
        if (change.type === 'brokerRegistered') brokers.set(change.id, change)
      }
      offset = read.nextOffset
    }
  } catch (error) {
    // The machine reads the same records, and reports what is wrong with them.
    if (!(error instanceof Faulted || error instanceof Refused)) throw error
  }
  return [...brokers.values()]
}
