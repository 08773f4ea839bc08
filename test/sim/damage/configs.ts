/** Changes a plan so that logs are damaged. Planted bugs import this file, so it must not import the broker. */
import { accidentClients } from '../accidents/clients.ts'
import { withBrokers, withElectionTimeout, withSettings } from '../bugs/scenarios.ts'
import type { Fault } from '../faults.ts'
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
  readonly withholdsPatches?: boolean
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

/** The first two flip a bit. Reads of a bad sector fail with EIO until it is written, and those of a dead one for good. */
export const damageKinds = ['header', 'records', 'zeros', 'badSector', 'deadSector'] as const
export type DamageKind = (typeof damageKinds)[number]

export const lateCleanerBackoffMs = 2500

/** Its times count from the end of the safety phase. */
export interface DamageWavesPlan {
  readonly wavesAtMs: readonly number[]
  /** How many places of each replica a wave tries to damage. */
  readonly places: number
  readonly kinds: readonly DamageKind[]
  readonly faults: readonly Fault[]
  /** The probability that the broker loses its power while it repairs a closed segment. */
  readonly powerLossChance: number
  /** The brokers that compact rarely, so that their patches have records that the others have removed. */
  readonly lateCleaners: readonly number[]
}

/** Every topic has three replicas, so a fourth broker allows moves. */
export function withDamageWaves(drawn: Plan, brokers: number, damageWaves: DamageWavesPlan): Plan {
  const { damage: _, ...plan } = withDamage(drawn, {
    foundBy: 'scrubber',
    part: 'records',
    replicas: brokers,
  })
  return {
    ...plan,
    damageWaves,
    durationMs: 1500,
    topics: [{ name: 't0', partitions: 1, replicas: 3, configs: { 'segment.bytes': '10000' } }],
    clients: { ...plan.clients, slowdown: 2 },
  }
}
