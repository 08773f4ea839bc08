/** Why a replica refuses a request. */
import { type Faulted, Refused } from '../base/errors.ts'

/** The refusal after a loss of leadership. It is a timeout, as the next leader may still commit the proposal. */
export function leadershipLost(): Refused {
  return new Refused(
    'REQUEST_TIMED_OUT',
    'leadership was lost before the commit; the request may yet take effect',
  )
}

/** The refusal of an appended batch that too few replicas can store. It is a timeout, as the batch stays in the log. */
export function majorityMissing(): Refused {
  return new Refused(
    'REQUEST_TIMED_OUT',
    'no majority of the replicas is in sync while lost ones are rebuilt; the request may yet take effect',
  )
}

/** The refusal that clients see at each change of leader. It omits the replica's name, which means nothing to them. */
export function notLeader(): Refused {
  return new Refused('NOT_LEADER_OR_FOLLOWER', 'this broker is not the leader')
}

/** The refusal at the limit of uncommitted bytes, reached when the other replicas are down or cannot keep up. */
export function tooMuchUncommitted(replica: string, bytes: number): Refused {
  return new Refused(
    'NOT_ENOUGH_REPLICAS',
    `${bytes} bytes of '${replica}' are waiting to be committed; more are rejected until then`,
  )
}

/**
 * Returns the error for a change that cannot be committed yet, because a majority of the replicas lacks disk space for
 * the records that precede the change in the log.
 */
export function waitsForSpace(): Refused {
  return new Refused(
    'REQUEST_TIMED_OUT',
    'the commit is waiting for disk space on a majority of the replicas; the request may yet take effect',
  )
}

export function isClosed(replica: string): Refused {
  return new Refused('NOT_LEADER_OR_FOLLOWER', `'${replica}' is closed`)
}

export function isOffline(replica: string, fault: Faulted): Refused {
  return new Refused('KAFKA_STORAGE_ERROR', `'${replica}' is offline: ${fault.message}`)
}
