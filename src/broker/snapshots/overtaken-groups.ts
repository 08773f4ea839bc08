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
  readonly offsets: Pick<PeerOffsets, 'groupsIn'>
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

interface Check {
  readonly deletion: Deletion
  readonly dueMs: number
  readonly isRecheck: boolean
  /** The subject of the first check's warning, which the second does not repeat. */
  reported: string
}

/** The deletions of this period share one call to each broker. */
const batchMs = 250
/** A second check finds the groups whose coordinator was loading or unreachable, as it may be after a restart. */
const recheckMs = 30_000
const namedMax = 20

export class OvertakenGroups {
  readonly #options: OvertakenGroupsOptions
  readonly #events: EventLimiter<BrokerEvent>
  /** The end of each partition's last deletion. A new leader has none, so it also checks its predecessor's. */
  readonly #observed = new WeakMap<Partition, number>()
  /** A later deletion replaces the check of an earlier one, because the groups behind that are behind the later one too. */
  readonly #checks = new Map<Partition, Check>()
  readonly #alarm: Alarm

  constructor(options: OvertakenGroupsOptions, scope: TaskScope) {
    this.#options = options
    this.#events = limitEvents(options)
    this.#alarm = new Alarm(options.clock, scope, () => scope.spawn(() => this.#runDueChecks()))
  }

  /** @param partition the one that holds the snapshots */
  observe(partition: Partition, deletion: Deletion): void {
    if (deletion.to <= (this.#observed.get(partition) ?? 0)) return
    this.#observed.set(partition, deletion.to)
    const nowMs = this.#options.clock.monotonic()
    this.#checks.set(partition, { deletion, dueMs: nowMs, isRecheck: false, reported: '' })
    this.#alarm.setBy(nowMs + batchMs)
  }

  async #runDueChecks(): Promise<void> {
    const nowMs = this.#options.clock.monotonic()
    const due: [Check, Check][] = []
    for (const [partition, check] of this.#checks) {
      if (check.dueMs > nowMs) continue
      const recheck = { ...check, dueMs: nowMs + recheckMs, isRecheck: true }
      if (check.isRecheck) this.#checks.delete(partition)
      else this.#checks.set(partition, recheck)
      due.push([check, recheck])
    }
    for (const { dueMs } of this.#checks.values()) this.#alarm.setBy(Math.max(dueMs, nowMs + batchMs))
    if (due.length === 0) return
    const topicIds = new Set(due.map(([{ deletion }]) => deletion.topic.id))
    const groups = await this.#options.offsets.groupsIn([...topicIds])
    for (const [check, recheck] of due) recheck.reported = this.#report(check, groups)
  }

  /** Returns the subject of the warning. */
  #report({ deletion, isRecheck, reported }: Check, all: readonly GroupOffsets[]): string {
    // A group that saves snapshots under its own name commits their offset a little later.
    const groups = overtakenBy(deletion, all).filter((id) => isRecheck || !deletion.names.includes(id))
    const subject = JSON.stringify([deletion.topic.id, groups.slice(0, namedMax).sort()])
    if (groups.length > 0 && subject !== reported)
      this.#events.reportLimited(subject, overtakenEvent(deletion, groups))
    return subject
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
