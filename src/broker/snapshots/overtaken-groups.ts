/** Warns of the groups that have not read the records which snapshots have deleted. A trim never waits for that. */
import type { BrokerEvent } from '../../base/event.ts'
import { Alarm } from '../../io/alarm.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { limitEvents } from '../partitions/limit-events.ts'
import type { Partition } from '../partitions/partition.ts'
import type { GroupOffsets, PeerOffsets } from './peer-offsets.ts'

interface OvertakenGroupsOptions {
  readonly clock: Clock
  readonly offsets: Pick<PeerOffsets, 'groupsOfSnapshottedTopics'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** A trim of an application's partition, whose log started at `from` before it. */
interface Deletion {
  readonly topic: Pick<Topic, 'id' | 'name'>
  readonly index: number
  readonly from: number
  readonly to: number
  /** The names of the partition's snapshots. */
  readonly names: readonly string[]
}

interface Recheck {
  readonly deletion: Deletion
  readonly dueMs: number
  /** The groups that the first check has named. */
  named: readonly string[]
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
  /** A later deletion replaces the check of an earlier one, because the groups behind that are behind the later one too. */
  readonly #rechecks = new Map<Partition, Recheck>()
  readonly #alarm: Alarm
  #groups: Promise<readonly GroupOffsets[]> | null = null

  constructor(options: OvertakenGroupsOptions, scope: TaskScope) {
    this.#options = options
    this.#scope = scope
    this.#events = limitEvents(options)
    this.#alarm = new Alarm(options.clock, scope, () => scope.spawn(() => this.#runDueRechecks()))
  }

  /** Call this before a deletion, because a running group commits an offset beyond the deleted records at once. */
  askGroups(): Promise<readonly GroupOffsets[]> {
    if (this.#groups !== null) return this.#groups
    this.#groups = this.#options.offsets.groupsOfSnapshottedTopics()
    this.#scope.setTimer(batchMs, () => {
      this.#groups = null
    })
    return this.#groups
  }

  /**
   * @param partition the one that holds the snapshots
   * @param before the groups before the deletion; null if an earlier trim has made it
   */
  observe(partition: Partition, deletion: Deletion, before: Promise<readonly GroupOffsets[]> | null): void {
    if (deletion.to <= (this.#observed.get(partition) ?? 0)) return
    this.#observed.set(partition, deletion.to)
    const recheck: Recheck = { deletion, dueMs: this.#options.clock.monotonic() + recheckMs, named: [] }
    this.#rechecks.set(partition, recheck)
    this.#alarm.setBy(recheck.dueMs)
    this.#scope.spawn(async () => {
      // A group that saves snapshots under its own name commits their offset a little later.
      const groups = overtakenBy(deletion, (await before) ?? []).filter((id) => !deletion.names.includes(id))
      this.#report(deletion, groups, [])
      recheck.named = groups.slice(0, namedMax)
    })
  }

  async #runDueRechecks(): Promise<void> {
    const nowMs = this.#options.clock.monotonic()
    const due = [...this.#rechecks].filter(([, { dueMs }]) => dueMs <= nowMs)
    for (const [partition] of due) this.#rechecks.delete(partition)
    for (const { dueMs } of this.#rechecks.values()) this.#alarm.setBy(Math.max(dueMs, nowMs + batchMs))
    if (due.length === 0) return
    const groups = await this.askGroups()
    for (const [, { deletion, named }] of due) this.#report(deletion, overtakenBy(deletion, groups), named)
  }

  #report(deletion: Deletion, groups: readonly string[], namedBefore: readonly string[]): void {
    const named = groups.slice(0, namedMax).sort()
    if (named.every((id) => namedBefore.includes(id))) return
    this.#events.reportLimited(JSON.stringify([deletion.topic.id, named]), overtakenEvent(deletion, groups))
  }
}

/** Running groups come first, and then those that have read furthest, because abandoned ones matter least. */
function overtakenBy({ topic, index, from, to }: Deletion, groups: readonly GroupOffsets[]): string[] {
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
