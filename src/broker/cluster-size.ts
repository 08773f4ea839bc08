/** Warns at the start of a broker when the size of its cluster is a mistake, but not while the cluster grows. */
import type { BrokerEvent } from '../base/event.ts'
import { countHosts } from '../base/hosts.ts'
import type { Settings } from '../config/settings.ts'
import type { Clock } from '../io/world.ts'
import { namedControllers } from '../machines/cluster/controllers.ts'
import type { ClusterState } from '../machines/cluster/state.ts'

export interface ClusterSize {
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  /** The controllers that vote at present. */
  readonly voters: readonly number[]
  /** The initial voters of the metadata log, including those that do not vote at present. */
  readonly founders: readonly number[]
}

/** The time that the other brokers of a new cluster get to join. */
export const formingMs = 60_000

/** @param isAlone no other broker can join, so there is nothing to wait for */
export function checkClusterSize(
  clock: Pick<Clock, 'setTimer'>,
  isAlone: boolean,
  read: () => ClusterSize,
  onEvent: (event: BrokerEvent) => void,
): void {
  const checkFactor = (): void => {
    const warning = factorWarning(read())
    if (warning !== null) onEvent(warning)
  }
  const warning = controllersWarning(read())
  if (warning !== null) onEvent(warning)
  if (isAlone) checkFactor()
  else clock.setTimer(formingMs, checkFactor)
}

function controllersWarning({ image, voters, founders }: ClusterSize): BrokerEvent | null {
  const intended = [...founders, ...namedControllers(image)].filter((id) => !image.retired.has(id))
  // Do not warn while a controller that was added, or whose disk was replaced, is catching up and cannot vote yet.
  const isChanging = intended.some((id) => !voters.includes(id))
  if (isChanging || voters.length === 0 || voters.length % 2 === 1) return null
  const ids = [...voters].sort((a, b) => a - b).join(', ')
  return {
    level: 'warn',
    event: 'cluster.controllers.even',
    message:
      `the cluster has ${voters.length} controllers (${ids}) and needs ${voters.length / 2 + 1} of them, so it tolerates ` +
      `no more failures than with ${voters.length - 1}: make one more broker a controller with \`lograft cluster add-controllers\``,
  }
}

function factorWarning({ settings, image, voters }: ClusterSize): BrokerEvent | null {
  const name = 'default.replication.factor'
  // A controller that has not started yet is a broker, too.
  const brokers = [...new Set([...image.brokers.keys(), ...voters])].map(
    (id) => image.brokers.get(id) ?? { id },
  )
  const hosts = countHosts(brokers)
  // The built-in default needs no warning, because it is capped at the number of hosts.
  if (settings.describe(name).source === 'default' || settings.get(name) <= hosts) return null
  const unit = hosts === brokers.length ? 'broker' : 'host'
  return {
    level: 'warn',
    event: 'cluster.brokers.few',
    message:
      `${name} is ${settings.get(name)}, but the cluster has only ${hosts} ${unit}${hosts === 1 ? '' : 's'}, so a topic cannot be ` +
      `created without a lower replication factor of its own: add ${unit}s, or lower or remove the setting`,
  }
}
