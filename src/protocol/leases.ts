/**
 * lograft's additions to ShareFetch and ShareAcknowledge, with which a lock is a *lease* of its member and an
 * acknowledgement says what happened. They are tagged fields. Other brokers ignore the request for leases, and a client
 * uses the rest only after a response has granted them (docs/internals/coordinators.md#leases).
 */
import { bool, int8, int16, int64, string, struct } from './notation.ts'

/** The first tag of these fields in each struct, far from those that Kafka may assign. */
export const leaseTag = 30_000

/**
 * A consumer rejects a record once this many consumer processes have crashed while handling it. The record must have
 * been the only one in progress at the last crash, so that it is the likely cause. This limit is separate from the
 * limit on delivery attempts.
 */
export const crashesMax = 5

/** Why a delivery has failed. */
export interface FailureReason {
  readonly message: string
  readonly className: string | null
  readonly code: string | null
  readonly stack: string | null
}

/** A broker truncates longer texts. */
export const reasonLengthsMax = { message: 1000, className: 100, code: 100, stack: 8000 } as const

export const reasonShape = {
  message: string,
  className: string.nullable,
  code: string.nullable,
  stack: string.nullable,
} as const

/**
 * What has happened to a record, indexed by its code on the wire.
 *
 * | kind            | with the type   | the record |
 * |-----------------|-----------------|------------|
 * | `unstarted`     | release         | is available at once, and the delivery does not count |
 * | `postponed`     | release         | waits for `delayMs` and until `dueMs`, and the delivery does not count |
 * | `failed`        | release, reject | has used an attempt. If released, it waits for `delayMs` and the group's backoff |
 * | `starting`      | renew           | stays locked. The response confirms the acknowledgements before it |
 * | `startingAlone` | renew           | the same, and no other record runs in its process, so a crash is its fault |
 */
export const outcomeKinds = ['unstarted', 'postponed', 'failed', 'starting', 'startingAlone'] as const
export type OutcomeKind = (typeof outcomeKinds)[number]

export const outcome = struct({
  kind: int8,
  delayMs: int64,
  /** Milliseconds since 1970, by the clock of the partition's leader. */
  dueMs: int64,
  reason: struct(reasonShape).nullable,
  /** The topic in which the member has stored the dead letter of a rejected record. The broker then writes none. */
  copyTopic: string.nullable,
})

/** What a member with leases has to know of its group's configs. */
export interface LeaseTerms {
  readonly deliveryLimit: number
  readonly hasBackoff: boolean
  /** Whether the group is that of a declared queue. */
  readonly isQueue: boolean
}

export const leaseTerms = struct({ deliveryLimit: int16, hasBackoff: bool, isQueue: bool })
