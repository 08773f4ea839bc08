/**
 * KAFKA_BROKERS and SCHEMA_REGISTRY_URL are often exported for an application, not for the command line. So a change is
 * refused when the user could also mean a different target: that of the context, or one at the default address.
 */
import type { TopicMetadata } from '../../../../client/client.ts'
import type { ClusterMetadata } from '../../../../client/internal.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Environment } from '../../../config/properties.ts'
import type { CommandConfig } from '../command-config/command-config.ts'
import { UsageError } from '../errors.ts'
import { addressesIn, isStartedByRun, standingContext } from './cluster-choice.ts'
import { ContextDirectory } from './directory.ts'
import { readContext } from './read-context.ts'

/** The id alone is not enough: many container images and compose files have a fixed one, and a copied disk keeps it. */
export interface TargetIdentity extends Partial<Pick<ClusterMetadata, 'brokers' | 'topics'>> {
  /** Null when the target does not tell. */
  readonly clusterId: string | null
}

/** Clusters, or registries. */
export interface TargetKind {
  readonly noun: string
  readonly variable: string
  readonly flag: string
  readonly defaultAddress: string
  addressOf(context: CommandConfig): string | undefined
  /**
   * Resolves with null unless a command could use what is at the address. The wait is bounded.
   * @param context the one that the address belongs to; without it, no credentials are sent
   */
  identify(address: string, context: CommandConfig | null): Promise<TargetIdentity | null>
}

interface Alternative {
  readonly description: string
  /** The flag that selects it. */
  readonly selector: string
  readonly identity: TargetIdentity | null
}

/** To be called when the variable has chosen the target. @throws UsageError, which names both targets */
export async function refuseAmbiguous(kind: TargetKind, environment: Environment): Promise<void> {
  const chosen = environment[kind.variable] ?? ''
  if (isStartedByRun(chosen, environment)) return
  const found = await Promise.all([ofContext(kind, chosen, environment), atDefaultAddress(kind, chosen)])
  const alternatives = found.filter((alternative) => alternative !== null)
  if (alternatives.length === 0) return
  const identity = await kind.identify(chosen, null)
  const other = alternatives.find((alternative) => !isSameTarget(identity, alternative.identity))
  if (other === undefined) return
  const verb = identity?.clusterId && other.identity?.clusterId ? 'is' : 'may be'
  throw new UsageError(
    `nothing was changed: ${kind.variable} names ${chosen}, but ${other.description} ${verb} a different ` +
      `${kind.noun}. Choose one with ${kind.flag} ${chosen} or ${other.selector}`,
  )
}

async function atDefaultAddress(kind: TargetKind, chosen: string): Promise<Alternative | null> {
  const address = kind.defaultAddress
  const identity = overlap(chosen, address) ? null : await kind.identify(address, null)
  return (
    identity && { description: `the default, ${address},`, selector: `${kind.flag} ${address}`, identity }
  )
}

/** A context counts even while its target is down, because the user has selected it. */
async function ofContext(
  kind: TargetKind,
  chosen: string,
  environment: Environment,
): Promise<Alternative | null> {
  const name = standingContext(environment)?.context
  const contexts = new ContextDirectory(environment)
  if (name === undefined || !contexts.names().includes(name)) return null
  const selector = `--context ${name}`
  try {
    const config = readContext(contexts.pathOf(name)).toConfig()
    const address = kind.addressOf(config)
    if (address === undefined || overlap(chosen, address)) return null
    return {
      description: `context ${name} (${address})`,
      selector,
      identity: await kind.identify(address, config),
    }
  } catch (error) {
    return { description: `context ${name} (${messageOf(error)})`, selector, identity: null }
  }
}

const overlap = (one: string, other: string): boolean =>
  addressesIn(one).some((address) => addressesIn(other).includes(address))

/** Each listener advertises its own addresses. Where they differ, the topics must show that the cluster is the same. */
function isSameTarget(chosen: TargetIdentity | null, other: TargetIdentity | null): boolean {
  if (!chosen?.clusterId || chosen.clusterId !== other?.clusterId) return false
  const topics = [...(chosen.topics?.values() ?? [])]
  const shared = topics.filter(({ name }) => other.topics?.has(name))
  if (shared.some(({ name, topicId }) => topicId !== other.topics?.get(name)?.topicId)) return false
  if (topics.length === 0 || overlap(brokersOf(chosen), brokersOf(other))) return true
  return (
    shared.length > 0 && shared.every((topic) => epochsOf(topic) === epochsOf(other.topics?.get(topic.name)))
  )
}

const brokersOf = ({ brokers = [] }: TargetIdentity): string =>
  brokers.map(({ host, port }) => `${host}:${port}`).join()

/** A copy of a cluster has the same topic ids, but holds its own elections. */
const epochsOf = (topic: TopicMetadata | undefined) =>
  topic?.partitions.map(({ leaderEpoch }) => leaderEpoch).join()
