import type { ReplicaView } from '../replica-views.ts'

/** Clients with a topic of their own, and the checks of what they did. */
export interface Workload {
  /** Resolves with the error, or null. */
  createTopic(): Promise<string | null>
  /** Each promise resolves when its client has ended. */
  start(): Promise<void>[]
  /** Reads the topic a last time and reports anomalies. Resolves with what prevents that, or null. */
  check(): Promise<string | null>
  /** How long `check` is repeated. Default: as long as a recovery may take. */
  readonly checkTimeoutMs?: number | undefined
  /** Returns the anomalies of one replica of any topic, in which every transaction is decided. */
  anomaliesOf?(replica: ReplicaView): Iterable<string>
  /** Called when the run is over, however it has ended. */
  end?(): void
}
