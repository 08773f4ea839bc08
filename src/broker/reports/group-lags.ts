/**
 * Measures the lag of groups by topic, for the history. Nobody waits for the result, so the work is done in steps that
 * are far shorter than the loop's budget, with a turn of the event loop between them.
 */
import { sumOf } from '../../base/sum.ts'
import { listGroups } from '../../machines/groups/describe.ts'
import { partitionLags } from '../../machines/groups/partition-lags.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import type { Broker } from '../broker.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'
import type { GroupLag, GroupPosition, GroupReport, PartitionReport } from '../status.ts'
import { gather } from './gather.ts'
import { groupReport } from './group-report.ts'

export interface LagReport {
  /** The partitions of __consumer_offsets whose groups are all in `groups`. */
  readonly coordinated: readonly number[]
  readonly groups: readonly GroupLag[]
}

/** A step ends with the group or topic with which it reaches this many partitions. */
const stepPartitions = 1000

/** Measures the groups that this broker coordinates. */
export async function localLags(broker: Broker): Promise<LagReport> {
  const { coordinators, image } = broker
  const coordinated: number[] = []
  function* groups(): Generator<GroupReport> {
    for (const index of image.topics.byName(groupsTopicName)?.placements.keys() ?? []) {
      const coordinator = coordinators.forPartition(index)
      if (coordinator?.isReady !== true) continue
      let isWhole = true
      for (const listing of coordinator.query(listGroups)) {
        // Leadership may be lost between two steps.
        isWhole &&= coordinator.isReady
        if (isWhole) yield coordinator.query((state) => groupReport(state, image.topics, listing))
      }
      if (isWhole) coordinated.push(index)
    }
  }
  return { groups: await lagsOf(broker, groups()), coordinated }
}

async function lagsOf(broker: Broker, groups: Iterable<GroupReport>): Promise<GroupLag[]> {
  const offsets = new LeaderOffsets(broker)
  const lags: GroupLag[] = []
  const sizeOf = ({ topics }: GroupReport) =>
    1 + sumOf(topics, ({ topicId }) => partitionCountOf(broker, topicId))
  for (const step of inSteps(groups, sizeOf)) {
    await offsets.load(step.flatMap(({ topics }) => topics.map(({ topicId }) => topicId)))
    for (const group of step) {
      const topics = group.topics.flatMap(({ topicId, partitions }) => {
        const name = broker.image.topics.byId(topicId)?.name
        if (name === undefined || partitions.length === 0) return []
        return { name, lag: offsets.lagIn(topicId, group.type, partitions) }
      })
      if (topics.length > 0) lags.push({ groupId: group.groupId, topics })
    }
    await broker.loopBudget.nextTurn()
  }
  return lags
}

/** The offsets of partitions during one measurement, which requests each topic once. */
class LeaderOffsets {
  readonly #broker: Broker
  /** By topic id and index. */
  readonly #topics = new Map<string, (PartitionReport | undefined)[]>()
  /** These brokers are not called again, so that a stalled one costs one timeout and not one for each step. */
  #unreported: readonly number[] = []

  constructor(broker: Broker) {
    this.#broker = broker
  }

  async load(wanted: readonly string[]): Promise<void> {
    const broker = this.#broker
    const missing = new Set(wanted.filter((id) => !this.#topics.has(id)))
    for (const id of missing) this.#topics.set(id, Array(partitionCountOf(broker, id)))
    for (const topicIds of inSteps(missing, (id) => partitionCountOf(broker, id))) {
      await broker.loopBudget.nextTurn()
      const { items, unreported } = await gather(
        broker,
        reportCalls.topics,
        { topicIds },
        ({ topics }) => topics,
        this.#unreported,
      )
      this.#unreported = unreported
      for (const { topicId, partitions } of items) {
        const known = this.#topics.get(topicId) ?? []
        // A deposed leader may still report the partition.
        for (const one of partitions) if (one.epoch > (known[one.index]?.epoch ?? -1)) known[one.index] = one
      }
    }
  }

  /** Returns NaN if a leader has not reported. */
  lagIn(topicId: string, groupType: string, positions: readonly GroupPosition[]): number {
    return sumOf(
      partitionLags(groupType, positions, this.#topics.get(topicId) ?? []),
      (lag) => lag ?? Number.NaN,
    )
  }
}

const partitionCountOf = ({ image }: Broker, topicId: string): number =>
  image.topics.byId(topicId)?.placements.length ?? 0

function* inSteps<Item>(items: Iterable<Item>, partitionsOf: (item: Item) => number): Generator<Item[]> {
  const step: Item[] = []
  let partitions = 0
  for (const item of items) {
    step.push(item)
    partitions += partitionsOf(item)
    if (partitions < stepPartitions) continue
    yield step.splice(0)
    partitions = 0
  }
  if (step.length > 0) yield step
}
