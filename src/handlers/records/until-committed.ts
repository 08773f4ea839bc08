import { Refused } from '../../base/errors.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import type { Clock } from '../../io/world.ts'

/**
 * Resolves when all records that the leader has now are committed. A response that depends on the high watermark waits
 * for this, so that it covers records acknowledged with acks=1.
 * @throws Refused when the leadership ends first, REQUEST_TIMED_OUT when `timeoutMs` pass first
 */
export async function untilCommitted(
  partition: Partition,
  clock: Pick<Clock, 'setTimer'>,
  timeoutMs: number,
): Promise<void> {
  const { epoch, log } = partition.replica
  const { end } = log
  if (partition.highWatermark >= end) return
  await new Promise<void>((resolve, reject) => {
    const settle = (refused: Refused | null): void => {
      timer.cancel()
      partition.unwatch(watcher)
      if (refused === null) resolve()
      else reject(refused)
    }
    const watcher = {
      partitionChanged: () => {
        const refusal = partition.refusal(-1)
        if (refusal !== null) settle(new Refused(refusal))
        else if (partition.replica.epoch !== epoch) settle(new Refused('NOT_LEADER_OR_FOLLOWER'))
        else if (partition.highWatermark >= end) settle(null)
      },
    }
    const timer = clock.setTimer(timeoutMs, () =>
      settle(new Refused('REQUEST_TIMED_OUT', `records of ${partition.name} are not committed yet`)),
    )
    partition.watch(watcher)
  })
}
