import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { groupsTopicName } from '../../broker/partitions/internal-topics.ts'
import { groupsImage } from '../../machines/groups/image.ts'
import { ExportGroups } from '../../protocol/apis/export-groups.ts'
import { handler } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { exportGroupsAccess, withoutImage } from './access.ts'
import { readyLeader } from './ready-leader.ts'

export const exportGroupsHandler = handler(
  ExportGroups,
  exportGroupsAccess,
  ({ index }, { broker }) =>
    catchRefused(async () => ({ ...noError, image: await committedImage(broker, index) }), withoutImage),
  { isWide: true },
)

/** @throws Refused */
async function committedImage(broker: Broker, index: number): Promise<Buffer> {
  await readyLeader(broker, broker.image.topics.byName(groupsTopicName), index).replica.confirmLeadership()
  const coordinator = broker.coordinators.forPartition(index)
  if (coordinator === undefined) throw new Refused('COORDINATOR_LOAD_IN_PROGRESS')
  const steps = coordinator.query((state) => groupsImage.encodeInSteps(state))
  // Capture the state with the first step, then run a no-op command, which completes when that state is committed.
  let step = steps.next()
  await coordinator.execute({ type: 'forgetTopics', topics: [] })
  for (; step.done !== true; step = steps.next()) await broker.loopBudget.yieldIfSpent()
  return step.value
}
