/** Protects the progress of a queue's share group, without which all finished jobs would run again. */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { isQueueOf } from '../../broker/partitions/queue-limit.ts'

/** @throws Refused POLICY_VIOLATION for the share group of a declared queue */
export async function refuseIfQueue(
  { image, controller, coordinators }: Broker,
  groupId: string,
): Promise<void> {
  const type = coordinators.forGroup(groupId).query(({ groups }) => groups.get(groupId)?.modern?.type)
  const isQueue = (): boolean => {
    const topic = image.topics.byName(groupId)
    return topic !== undefined && isQueueOf(topic, groupId)
  }
  if (type !== 'share' || !isQueue()) return
  // The deletion of a queue has removed its topic a moment ago, perhaps through a different broker.
  await controller.catchUp()
  if (!isQueue()) return
  throw new Refused(
    'POLICY_VIOLATION',
    `'${groupId}' is a queue, whose finished jobs would run again. \`lograft queue delete ${groupId}\` deletes the ` +
      'whole queue, and `lograft group reset-offsets` repeats or skips jobs',
  )
}
