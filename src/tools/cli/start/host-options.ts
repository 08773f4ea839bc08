/** Derives the options of each broker of a host from those of `lograft start`, which describe the first. */
import { hostname } from 'node:os'
import type { BrokerEvent } from '../../../base/event.ts'
import { furtherBrokerDirectory } from '../../../broker/storage/host-directory.ts'
import type { DirectoryIdentity } from '../../../broker/storage/identity.ts'
import { checkPeerPort, closedPortEvent, fallbackTlsListener } from '../../../config/exposure.ts'
import { isWildcard, primaryOf } from '../../../config/listeners.ts'
import { controllerAddress, PeerPortUnsecured, peerSecurityOf } from '../../../config/peer-security.ts'
import { firstIdOf, portsOfSlots, slotOf } from '../../supervisor/layout.ts'
import { UsageError } from '../errors.ts'
import type { BrokerOptions } from '../start-options.ts'

/** What the first broker remembers of its cluster; empty for a new data directory. */
export type Remembered = Pick<DirectoryIdentity, 'voters' | 'seeds'>

export const portMax = 65_535
/** Where the ports between the brokers of a standalone host begin, relative to those for clients. */
const peerPortDistance = 1000

/** Whether the host is a cluster of its own that no other broker can join, as a single broker without a peer port. */
export function isStandalone(options: BrokerOptions, { voters, seeds }: Remembered): boolean {
  const hasPeers =
    options.peerPort !== null || options.voters.length + options.join.length + voters.length > 0
  return !hasPeers && seeds.every(({ id }) => firstIdOf(id) === options.nodeId)
}

/**
 * Makes a host standalone if it names only itself as a voter, and may not open its peer ports to other machines.
 * @throws Refused INVALID_CONFIG
 */
export function withoutOpenPorts(
  options: BrokerOptions,
  remembered: Remembered,
  onEvent: (event: BrokerEvent) => void,
): BrokerOptions {
  const { nodeId, settings, listeners } = options
  const standalone = { ...options, voters: [] }
  const [voter, ...others] = options.voters
  if (voter?.id !== nodeId || others.length > 0 || !isStandalone(standalone, remembered)) return options
  const address = { host: peerHosts(options, remembered).peerHost, port: voter.port }
  try {
    checkPeerPort(
      settings,
      address,
      peerSecurityOf(settings, fallbackTlsListener(address, listeners)),
      listeners,
    )
    return options
  } catch (error) {
    if (!(error instanceof PeerPortUnsecured)) throw error
    onEvent(closedPortEvent(voter.port, error))
    return standalone
  }
}

/** For each slot, the ports of its listeners, and last its peer port. @throws UsageError */
export function hostPorts(options: BrokerOptions, remembered: Remembered, count: number): number[][] {
  const first = [...options.listeners.map(({ port }) => port), firstPeerPort(options, remembered, count)]
  const slots = portsOfSlots(first, count, options.http === undefined ? [] : [options.http.port])
  const advertised = slots.flatMap((ports) => listenersAt(options, slots[0] ?? [], ports))
  const highest = Math.max(...slots.flat(), ...advertised.map(({ advertised }) => advertised?.port ?? 0))
  if (highest > portMax)
    throw new UsageError(`--brokers ${count} would need port ${highest}: choose lower ports`)
  return slots
}

function firstPeerPort(options: BrokerOptions, remembered: Remembered, count: number): number {
  const { port, peerPort, settings } = options
  if (!isStandalone(options, remembered))
    return peerPort ?? ownVoter(options, remembered)?.port ?? controllerAddress(settings)?.port ?? 9093
  if (port === 0) return 0
  return port + peerPortDistance + count <= portMax ? port + peerPortDistance : port - peerPortDistance
}

const votersOf = ({ voters }: BrokerOptions, remembered: Remembered) =>
  voters.length > 0 ? voters : remembered.voters.map(({ id, host, port }) => ({ id, host, port }))

const ownVoter = (options: BrokerOptions, remembered: Remembered) =>
  votersOf(options, remembered).find(({ id }) => id === options.nodeId)

/** An advertised port moves as far as the port that is listened on, which fits a range of forwarded ports. */
export function listenersAt(
  { listeners }: BrokerOptions,
  first: readonly number[],
  ports: readonly number[],
) {
  return listeners.map((listener, at) => {
    const { advertised } = listener
    const port = ports[at] ?? 0
    const moved = advertised?.port
      ? { ...advertised, port: advertised.port + port - (first[at] ?? 0) }
      : advertised
    return { ...listener, port, advertised: moved }
  })
}

/** @param slots the result of `hostPorts`, with free ports in place of 0 */
export function optionsOfBroker(
  options: BrokerOptions,
  remembered: Remembered,
  slots: readonly (readonly number[])[],
  nodeId: number,
): BrokerOptions {
  const [first = [], ports = []] = [slots[0], slots[slotOf(nodeId)]]
  const listeners = listenersAt(options, first, ports)
  const { port, advertised } = primaryOf(listeners)
  const peer = { ...peerHosts(options, remembered), peerPort: ports.at(-1) ?? 0 }
  const own = { ...options, nodeId, listeners, port, advertised, ...peer, warnings: [] }
  if (nodeId === options.nodeId) return own
  const dataDir = furtherBrokerDirectory(options.dataDir, nodeId)
  const firstAddress = { host: peer.peerAdvertised, port: first.at(-1) ?? 0 }
  if (options.voters.length > 0) return { ...own, dataDir }
  const isFounder = options.join.length + remembered.voters.length + remembered.seeds.length === 0
  // Unlike --join, a voter's address overrides the registered one, which is outdated when the ports have changed.
  if (isFounder || isStandalone(options, remembered))
    return { ...own, dataDir, voters: [{ id: options.nodeId, ...firstAddress }] }
  return { ...own, dataDir, join: [firstAddress, ...options.join] }
}

/** All brokers of a host are reached under the name of the first. */
function peerHosts(
  options: BrokerOptions,
  remembered: Remembered,
): { peerHost: string; peerAdvertised: string } {
  if (isStandalone(options, remembered)) return { peerHost: '127.0.0.1', peerAdvertised: '127.0.0.1' }
  const controller = controllerAddress(options.settings)
  const peerHost = options.peerHost ?? controller?.host ?? options.host
  const named = ownVoter(options, remembered)?.host ?? controller?.advertised
  return { peerHost, peerAdvertised: named ?? (isWildcard(peerHost) ? hostname() : peerHost) }
}
