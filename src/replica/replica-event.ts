/** What replicas and executors report to the operator. */
import type { BrokerEvent } from '../base/event.ts'

export type ReplicaEvent = BrokerEvent & {
  /** The replica's name. */
  readonly replica: string
}
