/** Warns of the groups that have not read the records which snapshots have deleted. A trim never waits for that. */
import type { BrokerEvent } from '../../base/event.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { limitEvents } from '../partitions/limit-events.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Gathered, GroupReport } from '../status.ts'

export interface OvertakenGroupsOptions {
  readonly clock: Clock
  /** Asks all coordinators for their groups in these topics. */
  readonly groupsIn: (topicIds: readonly string[]) => Promise<Gathered<GroupReport>>
  readonly onEvent: (event: BrokerEvent) => void
}

/** A trim of an application's partition, whose log started at `from` before it. */
export interface Deletion {
  readonly topic: Pick<Topic, 'id' | 'name'>
  readonly index: number
  readonly from: number
  readonly to: number
  /** The names of the partition's snapshots. */
  readonly names: readonly string[]
}

/** The deletions of this period share one call to each broker. */
const batchMs = 250
/** A second check finds the groups whose coordinator was loading or unreachable, as it may be after a restart. */
const recheckMs = 30_000
const namedMax = 20

export class OvertakenGroups {
  readonly #options: OvertakenGroupsOptions
  readonly #scope: TaskScope
  readonly #events: EventLimiter<BrokerEvent>
  /** The end of each partition's last deletion. A new leader has none, so it also checks its predecessor's. */
  readonly #observed = new WeakMap<Partition, number>()
  readonly #pending = new Map<Partition, Deletion>()

  constructor(options: OvertakenGroupsOptions, scope: TaskScope) {
    this.#options = options
    this.#scope = scope
    this.#events = limitEvents(options)
  }

  /** @param partition the one that holds the snapshots */
  observe(partition: Partition, deletion: Deletion): void {
    if (deletion.to <= (this.#observed.get(partition) ?? 0)) return
    this.#observed.set(partition, deletion.to)
    if (this.#pending.size === 0) this.#scope.spawn(() => this.#checkPending())
    this.#pending.set(partition, { ...deletion, from: this.#pending.get(partition)?.from ?? deletion.from })
  }

  async #checkPending(): Promise<void> {
    await this.#scope.sleep(batchMs)
    const deletions = [...this.#pending.values()]
    this.#pending.clear()
    const topicIds = [...new Set(deletions.map(({ topic }) => topic.id))]
    const reported = new Map<Deletion, string>()
    for (const isRecheck of [false, true]) {
      if (isRecheck) await this.#scope.sleep(recheckMs)
      if (this.#scope.isCancelled) return
      const { items } = await this.#options.groupsIn(topicIds)
      for (const deletion of deletions) {
        // A group that saves snapshots under its own name commits their offset a little later.
        const groups = overtakenBy(deletion, items).filter((id) => isRecheck || !deletion.names.includes(id))
        const subject = JSON.stringify([deletion.topic.id, groups.slice(0, namedMax).sort()])
        if (groups.length === 0 || reported.get(deletion) === subject) continue
        reported.set(deletion, subject)
        this.#events.reportLimited(subject, overtakenEvent(deletion, groups))
      }
    }
  }
}

/** Running groups come first, and then those that have read furthest, because abandoned ones matter least. */
function overtakenBy({ topic, index, from, to }: Deletion, groups: readonly GroupReport[]): string[] {
  return groups
    .flatMap(({ groupId, type, members, topics }) => {
      const positions = topics.find(({ topicId }) => topicId === topic.id)?.partitions
      // share/deleted-jobs.ts reports the share groups.
      if (positions === undefined || type === 'share') return []
      // A group of the topic that has no offset in this partition would have begun at its log start.
      const offset = positions.find((one) => one.index === index)?.endOffset ?? from
      return offset < to ? { groupId, members, offset } : []
    })
    .sort((a, b) => Math.sign(b.members) - Math.sign(a.members) || b.offset - a.offset)
    .map(({ groupId }) => groupId)
}

function overtakenEvent({ topic, index, to }: Deletion, overtaken: readonly string[]): BrokerEvent {
  const partition = `${topic.name}-${index}`
  const groups = overtaken.slice(0, namedMax)
  const more = overtaken.length > namedMax ? ` and ${overtaken.length - namedMax} more` : ''
  const who = groups.length === 1 ? `group ${groups[0]} has` : `the groups ${groups.join(', ')}${more} have`
  return {
    level: 'warn',
    event: 'snapshot.groups.overtaken',
    message:
      `a snapshot has deleted the records of ${partition} below offset ${to}, which ${who} not committed. ` +
      'To keep unread records, list the group in lograft.snapshot.pin.groups, or raise lograft.snapshot.undo.ms',
    partition,
    offset: to,
    groups,
  }
}
