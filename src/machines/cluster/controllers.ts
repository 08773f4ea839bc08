/** The setting with which the quorum of the controllers grows (decision 49). */
import { Refused } from '../../base/errors.ts'
import { checkEnabled } from './features.ts'
import type { ClusterState } from './state.ts'

const setting = 'lograft.controllers'

/** Empty while the cluster has the controllers that it began with. */
export function namedControllers(state: Readonly<ClusterState>): number[] {
  return idsIn(state.brokerConfigs.get('')?.get(setting) ?? '')
}

/** @param configs that are being set for `broker` @throws Refused INVALID_CONFIG, UNSUPPORTED_VERSION */
export function checkNamedControllers(
  state: Readonly<ClusterState>,
  broker: string,
  configs: ReadonlyMap<string, string>,
): void {
  const value = configs.get(setting)
  if (value === undefined) return
  checkEnabled(state, 'addedControllers', 'adding controllers')
  if (broker !== '')
    throw new Refused(
      'INVALID_CONFIG',
      `setting '${setting}' applies to the cluster, not to broker ${broker}`,
    )
  const unknown = idsIn(value).find((id) => !state.brokers.has(id) && !namedControllers(state).includes(id))
  if (unknown !== undefined)
    throw new Refused('INVALID_CONFIG', `setting '${setting}': there is no broker ${unknown}`)
}

function idsIn(value: string): number[] {
  return value.trim() === '' ? [] : [...new Set(value.split(',').map(Number))]
}
