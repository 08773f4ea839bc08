/** The setting `lograft.controllers`, the stored target for the voters of the metadata log (docs/internals/replicas.md#who-decides-what). */
import { Refused } from '../../base/errors.ts'
import type { ClusterCommand } from './commands.ts'
import type { ClusterState } from './state.ts'

const setting = 'lograft.controllers'

/** Returns the ids in the setting; empty while the cluster has only its original controllers. */
export function namedControllers(state: Readonly<ClusterState>): number[] {
  return idsIn(state.brokerConfigs.get('')?.get(setting) ?? '')
}

/** Validates the setting if `configs` contains it. @throws Refused INVALID_CONFIG, UNSUPPORTED_VERSION */
export function checkNamedControllers(
  state: Readonly<ClusterState>,
  broker: string,
  configs: ReadonlyMap<string, string>,
): void {
  const value = configs.get(setting)
  if (value === undefined) return
  if (broker !== '')
    throw new Refused(
      'INVALID_CONFIG',
      `setting '${setting}' applies to the cluster, not to broker ${broker}`,
    )
  const unknown = idsIn(value).find((id) => !state.brokers.has(id) && !namedControllers(state).includes(id))
  if (unknown !== undefined)
    throw new Refused('INVALID_CONFIG', `setting '${setting}': there is no broker ${unknown}`)
}

/** @throws Refused */
export function setControllers(
  state: Readonly<ClusterState>,
  { from, to }: Extract<ClusterCommand, { type: 'setControllers' }>,
) {
  if (namedControllers(state).join() !== from.join())
    throw new Refused('INVALID_REQUEST', `setting '${setting}' has changed meanwhile`)
  const configs = new Map(state.brokerConfigs.get('')).set(setting, [...to].sort((a, b) => a - b).join())
  return { changes: [{ type: 'brokerConfigsChanged' as const, broker: '', configs }], reply: null }
}

function idsIn(value: string): number[] {
  return value.trim() === '' ? [] : [...new Set(value.split(',').map(Number))]
}
