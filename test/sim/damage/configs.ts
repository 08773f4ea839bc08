/** Changes a plan so that a running leader's log is damaged. Planted bugs import this file, so it must not import the broker. */
import { accidentClients } from '../accidents/clients.ts'
import { withBrokers, withElectionTimeout, withSettings } from '../bugs/scenarios.ts'
import type { Plan } from '../plan.ts'

/** The log that a broker with an empty disk has begun to copy when it fails. */
export type InterruptedCopy = 'metadata' | 'partition'

export interface DamagePlan {
  /** With 'follower', the scrubber is off, and the batch is among those that a stopped follower has missed. */
  readonly foundBy: 'scrubber' | 'follower'
  /** Where a bit of the batch is flipped. The header includes the fields that no checksum covers. */
  readonly part: 'header' | 'records'
  readonly replicas: number
  /** Whether the peers serve no patches, so that only a full copy repairs the replica. */
  readonly hasOldPeers?: boolean
  /** If set, the damage comes while as many disks are half replaced as a majority can do without. */
  readonly interrupted?: InterruptedCopy
}

export function withDamage(drawn: Plan, damage: DamagePlan): Plan {
  const plan = withElectionTimeout(withBrokers(Math.max(3, damage.replicas))(drawn), 320)
  return {
    ...withSettings(plan, {
      'lograft.scrub.interval.ms': 1000,
      'lograft.scrub.bytes.per.second': damage.foundBy === 'scrubber' ? 1_000_000 : 0,
    }),
    damage,
    fullMinority: null,
    disaster: null,
    faults: [],
    durationMs: 600,
    topics: [{ name: 't0', partitions: 1, replicas: damage.replicas, configs: { 'segment.bytes': '4096' } }],
    net: { delayMs: drawn.net.delayMs ?? 1, jitterMs: Math.min(5, drawn.net.jitterMs ?? 1) },
    syncMaxMs: Math.min(drawn.syncMaxMs, 4),
    // No consumer runs until the final checks, because a fetch may return the batch before the damage is found.
    clients: accidentClients,
  }
}
