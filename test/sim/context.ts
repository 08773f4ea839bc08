/** What every workload of a simulation uses. */
import type { TopicPartition } from '../../client/base/partition.ts'
import type { Clock, Net } from '../../src/io/world.ts'
import type { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { Plan } from './plan.ts'
import type { Recorder } from './recorder.ts'

export { pick } from '../../src/testkit/world/seeded-random.ts'

export interface Context {
  readonly plan: Plan
  /** The clock of the clients, which are never paused or killed. */
  readonly clock: Clock
  readonly random: SeededRandom
  readonly recorder: Recorder
  netOf(host: string): Net
  /** Set when the workloads are to end. */
  isStopping: boolean
  /** All partitions of the planned topics. Faults name them by their index here. */
  readonly partitions: readonly TopicPartition[]
  /** The names of the quorums by partition, known once the topics exist. */
  readonly quorumNames: Map<string, string>
  /** Checks against the disks that a batch which a consumer has received from this partition is committed. */
  checkServed(key: string, batch: Buffer): void
  /** Returns a value that no other record has. */
  nextValue(): string
}

export function sleep(context: Pick<Context, 'clock'>, ms: number): Promise<void> {
  return new Promise((resolve) => void context.clock.setTimer(ms, resolve))
}

/**
 * To be called after an attempt of an idempotent producer. If brokers may have forgotten the producer since its first
 * attempt, the values may be stored twice, as in Kafka.
 */
export function noteAttempt(context: Context, values: readonly string[], firstMs: number): void {
  const { plan, clock, recorder } = context
  if (clock.monotonic() - firstMs < (plan.expiry.producerMs ?? Infinity)) return
  for (const value of values) recorder.repeatable.add(value)
}
