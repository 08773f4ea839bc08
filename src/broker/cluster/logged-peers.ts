import { Faulted, Refused } from '../../base/errors.ts'
import { readChanges } from '../../executor/replay.ts'
import type { Log } from '../../log/log.ts'
import { clusterChanges } from '../../machines/cluster/changes.ts'

export interface LoggedDisk {
  readonly diskId: string
  readonly diskEpoch: number
}

/**
 * The newest disk of each broker that the cluster's log names, committed or not. After a restart the image lacks
 * the tail of the log until there is a leader, and an older copy of a disk must not help to elect that leader.
 */
export async function readLoggedDisks(log: Log): Promise<Map<number, LoggedDisk>> {
  const disks = new Map<number, LoggedDisk>()
  try {
    for (let offset = log.start, { end } = log; offset < end; ) {
      const read = await readChanges(log, offset, end, (key, value) => clusterChanges.decode(key, value))
      for (const { change } of read.changes) {
        if (change.type === 'brokerRegistered')
          disks.set(change.id, { diskId: change.diskId, diskEpoch: change.diskEpoch ?? 0 })
      }
      offset = read.nextOffset
    }
  } catch (error) {
    // The machine reads the same records, and reports what is wrong with them.
    if (!(error instanceof Faulted || error instanceof Refused)) throw error
  }
  return disks
}
