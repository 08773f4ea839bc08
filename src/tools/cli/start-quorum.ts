/** How a broker finds its cluster: from --voters and --join, or from the settings of Kafka's controller quorum. */
import { hostname } from 'node:os'
import { messageOf } from '../../base/errors.ts'
import { isLocal } from '../../config/exposure.ts'
import {
  boundHost,
  type ClientListener,
  formatHostPort,
  type HostPort,
  hostProblem,
  parseAddresses,
  primaryOf,
} from '../../config/listeners.ts'
import { controllerAddress } from '../../config/peer-security.ts'
import type { Settings } from '../../config/settings.ts'
import { listItems } from '../../config/values.ts'
import { parseHostPorts, parseVoters, type VoterAddress } from './option-values.ts'

const votersSetting = 'controller.quorum.voters'
const serversSetting = 'controller.quorum.bootstrap.servers'

export interface Quorum {
  readonly voters: readonly { readonly id: number; readonly host: string; readonly port: number }[]
  readonly join: readonly HostPort[]
}

export interface QuorumSources {
  readonly flags: { readonly voters?: readonly VoterAddress[]; readonly join?: readonly HostPort[] }
  readonly values: { readonly [N in typeof votersSetting | typeof serversSetting | 'process.roles']?: string }
  readonly nodeId: number
  readonly settings: Settings
  readonly listeners: readonly ClientListener[]
  readonly isKafkaEnv: boolean
  readonly problems: string[]
  readonly warnings: string[]
}

const alone: Quorum = { voters: [], join: [] }

export function quorumOf(sources: QuorumSources): Quorum {
  const { flags, values, problems, warnings } = sources
  const roles = listItems((values['process.roles'] ?? '').toLowerCase())
  if (roles.join() === 'controller') {
    problems.push(
      "setting 'process.roles': a node cannot be a controller only, because every node is a broker. Remove the separate " +
        `controllers. On the brokers, set process.roles=broker,controller, and list their ids and hosts in ${votersSetting}`,
    )
  }
  const voters = flags.voters ?? parseSetting(sources, votersSetting, parseVoters)
  checkVoters(voters, sources)
  const named = {
    voters: voters.map(({ nodeId, host, port }) => ({ id: nodeId, host, port })),
    join: flags.join ?? [],
  }
  const isNamed = named.voters.length + named.join.length > 0
  if (isNamed && values[serversSetting])
    warnings.push(`${serversSetting} has no effect, because the controllers are named`)
  return isNamed ? named : fromBootstrapServers(sources, roles.join() === 'broker')
}

/**
 * Returns all interfaces as the peer host, as in Kafka, when a controller listener without a host would otherwise
 * follow the primary listener onto loopback, out of reach of the other brokers. Otherwise it returns undefined.
 */
export function peerHostForQuorum(
  { voters, join }: Quorum,
  { nodeId, settings, listeners }: QuorumSources,
): string | undefined {
  const others = [...voters.filter(({ id }) => id !== nodeId), ...join]
  const isCutOff = isLocal(primaryOf(listeners)) && !others.every(isLocal)
  return isCutOff && controllerAddress(settings)?.host === null ? boundHost(settings, '') : undefined
}

function parseSetting<Item>(
  { values, problems }: QuorumSources,
  name: typeof votersSetting | typeof serversSetting,
  parse: (text: string) => Item[],
): Item[] {
  const text = values[name] ?? ''
  try {
    return text === '' ? [] : parse(text)
  } catch (error) {
    problems.push(`setting '${name}': ${messageOf(error)}`)
    return []
  }
}

function checkVoters(voters: readonly VoterAddress[], { flags, problems }: QuorumSources): void {
  if (flags.join !== undefined && voters.length > 0)
    problems.push(`--join takes the controllers from the cluster: omit --voters and ${votersSetting}`)
  const source = flags.voters === undefined ? `setting '${votersSetting}'` : '--voters'
  for (const { nodeId, host, port } of voters) {
    const problem = hostProblem(host)
    if (problem !== null) problems.push(`${source} ${problem}`)
    if (port === 0)
      problems.push(`${source}: node ${nodeId} needs a fixed port, not 0, so that other brokers can connect`)
  }
}

/**
 * Derives the quorum from controller.quorum.bootstrap.servers, which does not say who founds the cluster. A node that
 * is only a broker joins, which is safe. A controller founds one only if the setting names no other node.
 */
function fromBootstrapServers(sources: QuorumSources, isBrokerOnly: boolean): Quorum {
  const { nodeId, isKafkaEnv, problems, warnings } = sources
  const servers = parseSetting(sources, serversSetting, parseHostPorts)
  const [first] = servers
  if (first === undefined) return alone
  if (isBrokerOnly) return { voters: [], join: servers }
  const remedy = `name the controllers as ID@HOST:PORT in ${votersSetting}, on all nodes`
  if (servers.length > 1) problems.push(`setting '${serversSetting}' names several controllers: ${remedy}`)
  else if (isLocal(first)) return alone
  else if (!isKafkaEnv)
    warnings.push(
      `${serversSetting} has no effect, and this broker is a cluster of its own: for a larger one, ${remedy}`,
    )
  else if (problems.length === 0 && isOwnAddress(first, sources.settings))
    return { voters: [{ id: nodeId, ...first }], join: [] }
  else
    problems.push(
      `setting '${serversSetting}' does not say whether ${formatHostPort(first)} is this node: ${remedy}`,
    )
  return alone
}

function isOwnAddress({ host, port }: HostPort, settings: Settings): boolean {
  const addresses = [
    ...parseAddresses(settings, 'listeners'),
    ...parseAddresses(settings, 'advertised.listeners'),
  ]
  const hosts = [hostname().toLowerCase(), ...addresses.map((address) => address.host)]
  return controllerAddress(settings)?.port === port && hosts.includes(host.toLowerCase())
}
