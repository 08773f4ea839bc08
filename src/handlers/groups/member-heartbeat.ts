/** What ConsumerGroupHeartbeat and ShareGroupHeartbeat share. */
import { Refused } from '../../base/errors.ts'
import type { GroupMemberId } from '../../broker/groups/pending-heartbeats.ts'
import type {
  ConsumerHeartbeatCommand,
  MemberStatus,
  ShareHeartbeatCommand,
} from '../../machines/groups/modern/commands.ts'
import { type ClientIdentity, joinEpoch } from '../../machines/groups/modern/member.ts'
import type { ConsumerGroupHeartbeat } from '../../protocol/apis/consumer-group-heartbeat.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import type { RequestContext } from '../handler.ts'
import { coordinatorErrorFields } from './group-coordinator.ts'

type Response = ResponseInput<typeof ConsumerGroupHeartbeat>
type Heartbeat = ConsumerHeartbeatCommand | ShareHeartbeatCommand

/** @param commandOf validates the request, and throws Refused */
export async function respondToHeartbeat(
  { broker }: RequestContext,
  member: GroupMemberId,
  commandOf: () => Heartbeat | Promise<Heartbeat>,
): Promise<Response> {
  const pending = broker.coordinators.heartbeats.begin(member)
  try {
    const command = await commandOf()
    const { groupId } = command
    const coordinator = broker.coordinators.forGroup(groupId)
    const execute = (deferred: object | null) => {
      pending.checkLatest()
      return coordinator.execute<Heartbeat['type']>({ ...command, canDefer: deferred === null })
    }
    const { targets } = broker.coordinators
    if (command.memberEpoch >= joinEpoch) await targets.update(coordinator, groupId, broker)
    const status = await targets.executeMember<MemberStatus>(coordinator, groupId, broker, execute)
    const { memberId, memberEpoch, heartbeatIntervalMs, assignment } = status
    if (command.memberEpoch <= joinEpoch) {
      const isJoin = command.memberEpoch === joinEpoch
      broker.event({
        level: 'debug',
        event: isJoin ? 'group.join' : 'group.leave',
        message: `${memberId} ${isJoin ? 'joins' : 'leaves'} group '${groupId}'`,
        groupId,
        memberId,
      })
    }
    return {
      errorCode: 0,
      memberId,
      memberEpoch,
      heartbeatIntervalMs,
      assignment: assignment && { topicPartitions: assignment },
    }
  } catch (error) {
    return coordinatorErrorFields(error)
  } finally {
    pending.end()
  }
}

export function identityOf({ clientId, clientHost, principal }: RequestContext): ClientIdentity {
  return { clientId: clientId ?? '', clientHost, principal }
}

/** @throws Refused INVALID_REQUEST */
export function checkRequest(isValid: boolean, message: string): void {
  if (!isValid) throw new Refused('INVALID_REQUEST', message)
}

/** @throws Refused INVALID_REQUEST for a field that is present and blank */
export function checkNotBlank(fields: { readonly [name: string]: string | null }): void {
  for (const [name, value] of Object.entries(fields))
    checkRequest(value?.trim() !== '', `${name} must not be empty`)
}
