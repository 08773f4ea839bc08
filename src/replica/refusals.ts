/** Why a replica refuses a request. */
import { type Faulted, Refused } from '../base/errors.ts'

/** The next leader may still commit what was proposed, or not: this member cannot know. */
export function leadershipLost(): Refused {
  return new Refused(
    'REQUEST_TIMED_OUT',
    'leadership was lost before the commit; the request may yet take effect',
  )
}

/** Clients see this at each change of leader. They name the partition, and would not recognize the replica's name. */
export function notLeader(): Refused {
  return new Refused('NOT_LEADER_OR_FOLLOWER', 'this broker is not the leader')
}

/** The other replicas are down, or cannot keep up. */
export function tooMuchUncommitted(replica: string, bytes: number): Refused {
  return new Refused(
    'NOT_ENOUGH_REPLICAS',
    `${bytes} bytes of '${replica}' are waiting to be committed; more are rejected until then`,
  )
}

export function isClosed(replica: string): Refused {
  return new Refused('NOT_LEADER_OR_FOLLOWER', `'${replica}' is closed`)
}

export function isOffline(replica: string, fault: Faulted): Refused {
  return new Refused('KAFKA_STORAGE_ERROR', `'${replica}' is offline: ${fault.message}`)
}
