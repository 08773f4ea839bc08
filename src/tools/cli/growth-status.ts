/** What `cluster status` says about replicas and controllers that could be three and are fewer. */
import type { BalancedBroker, BalancerDescription } from '../../../client/client.ts'
import { hostOf } from '../../base/hosts.ts'
import { fullFactor } from '../../machines/cluster/state.ts'
import type { GrowthState } from '../../protocol/apis/describe-balancer.ts'
import { isSnapshotsTopic, topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import { count, named } from './format.ts'

export interface GrowthStatus extends Readonly<Record<GrowthState, readonly string[]>> {
  /** The brokers that would make the controllers three. */
  readonly controllerCandidates: readonly number[]
}

const hostOfBroker = ({ nodeId, hostName }: BalancedBroker) =>
  hostOf({ id: nodeId, hostName: hostName ?? '' })

/** Every list is empty on fewer than three hosts, where nothing can be done. `voters` is empty without a controller. */
export function growthStatusOf(
  balancer: BalancerDescription | null,
  running: ReadonlySet<number>,
  voters: readonly number[],
): GrowthStatus {
  const { brokers = [], shortTopics = [] } = balancer ?? {}
  const open = brokers.filter(({ nodeId, isDraining }) => running.has(nodeId) && !isDraining)
  const hosts = Map.groupBy(open, hostOfBroker)
  const hasHosts = hosts.size >= fullFactor
  const topics = (state: GrowthState): string[] =>
    hasHosts ? shortTopics.flatMap(({ topic, growth }) => (growth === state ? topic : [])).sort() : []
  const controllers = brokers.filter(
    ({ nodeId, shouldVote }) => shouldVote === true || voters.includes(nodeId),
  )
  for (const controller of controllers) hosts.delete(hostOfBroker(controller))
  const missing = hasHosts && voters.length > 0 ? Math.max(0, fullFactor - controllers.length) : 0
  return {
    growing: topics('growing'),
    blocked: topics('blocked'),
    waiting: topics('waiting'),
    kept: topics('kept'),
    controllerCandidates: [...hosts.values()].slice(0, missing).flatMap(([first]) => first?.nodeId ?? []),
  }
}

/** With three hosts, topics wait only in the view of a broker that has yet to hear of a running host. */
export function growthProblemsOf({ growing, waiting }: GrowthStatus): string[] {
  const topics = growing.length + waiting.length
  return topics === 0 ? [] : [`${count(topics, 'topic')} still growing to three replicas`]
}

/** @param namesMax the limit on topics in each line */
export function growthLines(status: GrowthStatus, namesMax: number): string[] {
  const { growing, blocked, controllerCandidates } = status
  // A rebalance of a topic includes its snapshots.
  const kept = [
    ...new Set(status.kept.map((name) => (isSnapshotsTopic(name) ? topicOfSnapshots(name) : name))),
  ]
  const line = (what: string, names: readonly string[]): string[] => {
    const rest = names.length > namesMax ? ` and ${names.length - namesMax} more; --json lists all` : ''
    return names.length === 0 ? [] : [`${what}: ${named('topic', names.slice(0, namesMax))}${rest}`]
  }
  const selection = kept.slice(0, namesMax).map((name) => `--topic ${name}`)
  const raise = `\`lograft cluster rebalance --replication-factor 3 ${selection.join(' ')}\``
  const addControllers = `\`lograft cluster add-controllers ${controllerCandidates.join(',')}\``
  return [
    ...line('growing to three replicas', growing),
    ...line('CANNOT GROW TO THREE REPLICAS while the balancer is blocked', blocked),
    ...line('fewer than three replicas', kept),
    ...(kept.length === 0 ? [] : [`  ${raise} adds the others`]),
    ...(controllerCandidates.length === 0
      ? []
      : [`fewer than three controllers, so the cluster depends on each of them: run ${addControllers}`]),
  ]
}
