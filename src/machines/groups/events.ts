/** Describes for the operator's log how groups come and go, and lose their offsets. */
import type { BrokerEvent } from '../../base/event.ts'
import type { GroupChange } from './changes.ts'
import type { GroupCommand } from './commands.ts'
import type { TopicCatalog } from './modern/context.ts'
import type { GroupsState } from './state.ts'

type Reason = 'request' | 'expiry'

const verbs: Readonly<Record<Reason, string>> = { request: 'deleted on request', expiry: 'deleted by expiry' }

/** @param state the state before the changes */
export function groupEventsOf(
  state: Readonly<GroupsState>,
  command: GroupCommand,
  changes: readonly GroupChange[],
  catalog: TopicCatalog,
): BrokerEvent[] {
  const reason = ['tick', 'expire', 'evict'].includes(command.type) ? 'expiry' : 'request'
  const events: BrokerEvent[] = []
  for (const change of changes) {
    if (!('groupId' in change)) continue
    const { groupId } = change
    if (command.type === 'evict') events.push(evicted(groupId, change))
    if (change.type === 'groupDeleted') events.push(deleted(groupId, reason))
    else if (change.type === 'offsetsDeleted') {
      const topics = change.topics.map(({ name }) => name)
      events.push(offsetsDeleted(groupId, topics, reason))
    } else if (change.type === 'shareTopicsDeleted') {
      const topics = change.topicIds.map((id) => catalog.byId(id)?.name ?? id)
      events.push(offsetsDeleted(groupId, topics, reason))
    } else if (!state.groups.has(groupId) && !events.some((event) => event.groupId === groupId))
      events.push(created(groupId))
  }
  return events
}

/** A group id may contain any character, so it is escaped. */
const nameOf = (groupId: string): string => `the group ${JSON.stringify(groupId)}`

function created(groupId: string): BrokerEvent {
  return { level: 'info', event: 'group.created', message: `${nameOf(groupId)} was created`, groupId }
}

function deleted(groupId: string, reason: Reason): BrokerEvent {
  const message = `${nameOf(groupId)} was ${verbs[reason]}, with all its offsets`
  return { level: 'info', event: 'group.deleted', message, groupId, reason }
}

function offsetsDeleted(groupId: string, topics: readonly string[], reason: Reason): BrokerEvent {
  const message = `offsets of ${nameOf(groupId)} were ${verbs[reason]}`
  return { level: 'info', event: 'group.offsets.deleted', message, groupId, topics, reason }
}

function evicted(groupId: string, change: GroupChange): BrokerEvent {
  const what =
    change.type === 'offsetsDeleted'
      ? `has lost its offsets in ${change.topics.map(({ name }) => name).join(', ')}, which it no longer reads,`
      : 'was idle, and has been deleted with its offsets'
  const message =
    `${nameOf(groupId)} ${what} to make room for other groups. If it still needed them, ` +
    'reset its offsets before it reads again, and give the brokers a larger heap or raise lograft.groups.max'
  return { level: 'warn', event: 'group.evicted', message, groupId }
}
