/**
 * A degraded broker leads only what no other can. Each broker judges itself (broker/degradation/degradation.ts). The
 * controller records the result, and lets only one host be demoted automatically, so that an overload cannot cascade.
 */
import { Refused } from '../../base/errors.ts'
import { hostOf } from '../../base/hosts.ts'
import { degradationCauses } from '../../protocol/apis/describe-vitals.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import type { ClusterState, RegisteredBroker } from './state.ts'

export type DegradationCause = (typeof degradationCauses)[number]

/** Returns null for a broker that is not degraded. */
export function degradationOf(
  broker: Pick<RegisteredBroker, 'degradedBy'> | undefined,
): DegradationCause | null {
  return degradationCauses.find((cause) => cause === broker?.degradedBy) ?? null
}

/** The brokers that were demoted automatically. */
export function demotedBrokers({ brokers }: Readonly<ClusterState>): RegisteredBroker[] {
  return [...brokers.values()].filter((broker) => isAutomatic(degradationOf(broker)))
}

export function isAutomatic(cause: DegradationCause | null): boolean {
  return cause !== null && cause !== 'operator'
}

/** @throws Refused POLICY_VIOLATION while a broker of a different host is demoted and not absent */
export function degradeBroker(
  state: Readonly<ClusterState>,
  { id, degradedBy, absent }: Extract<ClusterCommand, { type: 'degradeBroker' }>,
): { changes: ClusterChange[]; reply: null } {
  const known = state.brokers.get(id)
  if (known === undefined) throw new Refused('BROKER_ID_NOT_REGISTERED', `broker ${id} is not registered`)
  const cause = degradationOf({ degradedBy })
  if (cause === null && degradedBy !== '')
    throw new Refused('INVALID_REQUEST', 'the cause of degradation is unknown')
  if (cause === degradationOf(known)) return { changes: [], reply: null }
  const rivals = isAutomatic(cause)
    ? demotedBrokers(state).filter((one) => hostOf(one) !== hostOf(known))
    : []
  const present = rivals.find((one) => !absent.includes(one.id))
  if (present !== undefined) throw new Refused('POLICY_VIOLATION', `broker ${present.id} is degraded already`)
  const changed = [...rivals.map((one) => ({ ...one, degradedBy: '' })), { ...known, degradedBy }]
  return { changes: changed.map((broker) => ({ type: 'brokerRegistered', ...broker })), reply: null }
}
