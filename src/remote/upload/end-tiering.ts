/** Gives up the remote tier of a topic whose tiering was turned off. It needs no store. */

import { Faulted, Refused } from '../../base/errors.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import { localStartOf } from '../../log/state/manifest.ts'
import { Leadership } from './leadership.ts'
import type { TieredPartition, UploadContext } from './tiered-partition.ts'

type EndContext = Pick<UploadContext, 'catchUp' | 'wasTiered' | 'onEvent'> &
  Partial<Pick<UploadContext, 'store'>>

const checkEveryMs = 1000

/** Ends the tiering of each partition that this broker comes to lead, because it cannot serve the uploaded records. */
export function endTieringWithoutStore(
  scope: TaskScope,
  context: EndContext & { partitions(): Iterable<TieredPartition> },
): void {
  scope.repeat(async () => {
    for (const partition of context.partitions()) {
      const { isReady, log } = partition.replica
      if (!isReady || log.manifest.entries.length === 0) continue
      await maybeEndTiering(new Leadership(partition), context).catch((error: unknown) => {
        // The quorum, the controller and the disk report their own problems, and the next round tries again.
        if (!(error instanceof Refused || error instanceof Faulted)) throw error
      })
    }
    await scope.sleep(checkEveryMs)
  })
}

/** Moves the log start to the local start. A sweep then removes the objects. @throws Refused, Faulted */
export async function maybeEndTiering(leadership: Leadership, context: EndContext): Promise<void> {
  const { partition } = leadership
  const { name, topic } = partition
  // Turning it off was confirmed, unless the cluster's state has lost that it was ever on, as a recovery may.
  const isDue = (): boolean =>
    partition.settings.remoteStorage === 'off' &&
    context.wasTiered(topic.id) &&
    (leadership.manifest.entries.length > 0 || Boolean(leadership.manifest.snapshots?.length))
  if (!isDue()) return
  // This broker may have missed that tiering was turned on again, and would delete what was uploaded since.
  await context.catchUp()
  if (!isDue()) return
  const { manifest } = leadership
  const start = localStartOf(manifest)
  await leadership.commit({
    type: 'replaced',
    manifest: { ...manifest, start, entries: [], epochs: [], snapshots: [] },
  })
  const fate = context.store
    ? 'are deleted after lograft.remote.delete.delay.ms'
    : 'remain in the object store, to which this broker has no access'
  const message = `tiering of ${name} was turned off: its objects ${fate}, and it now starts at offset ${start}`
  context.onEvent({ level: 'info', event: 'remote.disabled', message, partition: name, start })
}
