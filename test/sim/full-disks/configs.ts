/**
 * Changes a simulation's plan so that it fills a majority of the disks. This file must not import the broker: the
 * planted bugs import this file, and must patch the broker's source before it is loaded.
 */
import { accidentClients } from '../accidents/clients.ts'
import type { Fullness } from '../disk-faults.ts'
import type { Shutdown } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { withTiering } from '../tiering/configs.ts'

export interface FullMajorityPlan {
  /** The brokers whose disks fill up. */
  readonly full: readonly number[]
  /**
   * How the disks fill up. With 'records', the producers' records use up the space. Any other value simulates another
   * program that takes the space.
   */
  readonly fullness: Exclude<Fullness, 'refusing'> | 'records'
  /**
   * Whether to produce one very large record right after the disks fill up. Brokers keep some emergency space for a
   * full disk, but this record does not fit into that space.
   */
  readonly hasLargeRecord: boolean
  /**
   * The brokers that the test kills. One of them leads until the brokers with full disks have fallen behind. After the
   * kill, every possible majority includes a broker with a full disk.
   */
  readonly dead: readonly number[]
  /** How broker `full[0]` is shut down for a restart while its disk is full. Null means no restart. */
  readonly shutdown: Shutdown | null
  /** How the operator allows the deletion of records. */
  readonly remedy: 'retention.ms' | 'retention.bytes' | 'DeleteRecords'
}

export interface FullDisksCluster {
  readonly brokers: number
  readonly partitions: number
  readonly segmentBytes: number
  /** A tiered topic uploads its closed segments, and also keeps them on the disks. */
  readonly isTiered: boolean
}

/** The value of `lograft.disk.free.bytes.min`. */
export const minBytes = 200_000
export const fullTopic = 't0'

export function withFullMajority(
  drawn: Plan,
  { brokers: count, partitions, segmentBytes, isTiered }: FullDisksCluster,
  fullMajority: FullMajorityPlan,
): Plan {
  const brokers = Array.from({ length: count }, (_, at) => at + 1)
  const plan: Plan = {
    ...drawn,
    fullMajority,
    fullMinority: null,
    disaster: null,
    faults: [],
    durationMs: 600,
    brokers,
    voters: brokers,
    core: brokers,
    electionTimeoutMs: 320,
    settings: {
      ...drawn.settings,
      'lograft.disk.free.bytes.min': minBytes,
      'lograft.election.timeout.ms': 320,
      'lograft.heartbeat.ms': 80,
      'log.retention.check.interval.ms': 300,
      // One batch per round trip is no more than the producers send. If the other brokers are dead, every commit would
      // wait for a follower that never works off its backlog.
      ...(drawn.settings.appendBytesMax === 100 &&
        fullMajority.dead.length > 0 && { appendsInFlightMax: 64 }),
      // The write-ahead log grows by one whole file at a time. So a file must be much smaller than the emergency space
      // that a broker keeps for a full disk.
      walFileBytes: 12_288,
      tickMs: 40,
      peerConnectTimeoutMs: 640,
      peerIdleTimeoutMs: 640,
    },
    topics: [
      { name: fullTopic, partitions, replicas: count, configs: { 'segment.bytes': String(segmentBytes) } },
    ],
    net: { delayMs: drawn.net.delayMs ?? 1, jitterMs: Math.min(5, drawn.net.jitterMs ?? 1) },
    syncMaxMs: Math.min(drawn.syncMaxMs, 4),
    clients: { ...accidentClients, rawProducers: 2, readers: 1, offsetListers: 1, offsetCommitters: 1 },
  }
  if (!isTiered) return plan
  const tiered = withTiering(plan, { configs: {}, store: { latencyMs: 2 } })
  const topics = tiered.topics.map((topic) => ({
    ...topic,
    configs: { ...topic.configs, 'segment.bytes': String(segmentBytes) },
  }))
  return { ...tiered, topics }
}
