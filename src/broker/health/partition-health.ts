/**
 * Finds the partitions of the whole cluster that need attention, as this broker's Metadata responses show them. Every
 * broker does so, because a partition is most likely to be leaderless when the controller is missing too.
 */

import type { BrokerEvent, EventName } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import { hasMachine } from '../partitions/internal-topics.ts'
import { countSpace, hasProblem, type PartitionProblem, partitionProblems } from './partition-problems.ts'

export interface PartitionHealthOptions {
  readonly image: Readonly<ClusterState>
  readonly settings: Settings
  stateOf(topic: Topic, index: number): { readonly leaderId: number; readonly isr: readonly number[] }
  readonly isOutOfSpace: (broker: number) => boolean
  readonly onEvent: (event: BrokerEvent) => void
}

/** The names of the partitions that have each problem. */
export type UnhealthyPartitions = Readonly<Record<PartitionProblem, ReadonlySet<string>>>

const reports: Readonly<Record<PartitionProblem, { event: EventName<'warn'>; meaning: string }>> = {
  leaderless: {
    event: 'partitions.leaderless',
    meaning:
      'without a leader, so clients cannot use them: a majority of their replicas must be running, connected and undamaged',
  },
  underReplicated: {
    event: 'partitions.underreplicated',
    meaning:
      'with replicas that are not in sync, so they tolerate fewer failures: check the brokers of these replicas',
  },
  underMinInSync: {
    event: 'partitions.insync.low',
    meaning:
      'with fewer in-sync replicas than min.insync.replicas, so they reject acks=all: start or add replicas',
  },
  withoutSpace: {
    event: 'partitions.space.low',
    meaning:
      'that reject records, because no majority of their replicas is in sync and has disk space: free some, or start the missing brokers',
  },
}
const namesMax = 3

export class PartitionHealth {
  readonly #options: PartitionHealthOptions
  #previous: UnhealthyPartitions | null = null
  /** The largest number that was reported for each problem since it was last absent. */
  readonly #reported = new Map<PartitionProblem, number>()

  constructor(options: PartitionHealthOptions) {
    this.#options = options
  }

  survey(): UnhealthyPartitions {
    const { image, settings, stateOf, isOutOfSpace } = this.#options
    const found = {
      leaderless: new Set<string>(),
      underReplicated: new Set<string>(),
      underMinInSync: new Set<string>(),
      withoutSpace: new Set<string>(),
    }
    const defaultMinInSync = settings.get('min.insync.replicas')
    for (const topic of image.topics.all()) {
      const minInSync = Number(topic.configs.get('min.insync.replicas') ?? defaultMinInSync)
      for (const [index, placement] of topic.placements.entries()) {
        const { leaderId, isr } = stateOf(topic, index)
        const move = topic.reassignments.get(index)
        const replicas = move === undefined ? placement.length : Math.min(move.from.length, move.to.length)
        const { full, inSyncWithSpace } = countSpace({ replicas: placement, inSync: isr }, isOutOfSpace)
        const counts = {
          hasMachine: hasMachine(topic.name),
          hasLeader: leaderId >= 0,
          inSync: isr.length,
          replicas,
          minInSync,
          full,
          inSyncWithSpace,
        }
        for (const problem of partitionProblems)
          if (hasProblem(counts, problem)) found[problem].add(`${topic.name}-${index}`)
      }
    }
    return found
  }

  /** Reports the problems that the previous call found too, so that an election or a new topic causes no warning. */
  report(): void {
    const [previous, current] = [this.#previous, this.survey()]
    const wasUnhealthy = this.#reported.size > 0
    this.#previous = current
    for (const problem of partitionProblems) {
      const lasting = [...current[problem]].filter((name) => previous?.[problem].has(name))
      if (lasting.length > (this.#reported.get(problem) ?? 0)) this.#warn(problem, lasting)
      else if (current[problem].size === 0 && this.#reported.has(problem)) this.#reported.set(problem, 0)
    }
    if (!wasUnhealthy || partitionProblems.some((problem) => current[problem].size > 0)) return
    this.#reported.clear()
    const message = 'all partitions have a leader again, and all their replicas are in sync'
    this.#options.onEvent({ level: 'info', event: 'partitions.healthy', message })
  }

  #warn(problem: PartitionProblem, names: readonly string[]): void {
    const { event, meaning } = reports[problem]
    const examples = `${names.slice(0, namesMax).join(', ')}${names.length > namesMax ? ', ...' : ''}`
    this.#reported.set(problem, names.length)
    this.#options.onEvent({
      level: 'warn',
      event,
      message: `the cluster has partitions ${meaning}. \`lograft cluster status\` lists them (${names.length}: ${examples})`,
      partitions: names.length,
    })
  }
}
