import type { BrokerEvent } from '../base/event.ts'

/** What the network between brokers reports to the operator. */
export type PeerEvent = BrokerEvent & {
  /** The node id of the other broker, where it is known. */
  readonly peer?: number
}

/**
 * The same event about the same peer is reported once in this time: brokers that cannot connect retry every
 * second.
 */
export const eventIntervalMs = 60_000
