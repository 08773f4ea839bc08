/** Decides the commands about the start positions of share groups (start-positions.ts). */
import { startOffsetOf, storedProgress } from '../../share-state/state.ts'
import type { GroupDecision } from '../draft.ts'
import type { GroupsState } from '../state.ts'
import type { ModernChange } from './changes.ts'
import type { Context } from './context.ts'
import { subscribedTopicsOf } from './group.ts'
import { editShareGroup } from './share-heartbeat.ts'
import {
  type GroupStart,
  type NamedPartitionId,
  partitionStartOf,
  type StartCommand,
  type StartPosition,
} from './start-positions.ts'

/** A group with more positions forgets those of topics that neither exist nor have a subscriber. */
const keptPositionsMax = 1000

/** @throws Refused GROUP_ID_NOT_FOUND, POLICY_VIOLATION, INVALID_REQUEST */
export function decideStart(context: Context, command: StartCommand): GroupDecision {
  const { state, token } = context
  if (command.type === 'storeStartPositions') return store(context, command.groupId, command.positions)
  const reply =
    command.type === 'readStartPosition'
      ? partitionStartOf(state.groups.get(command.groupId)?.modern, command)
      : { starts: groupStarts(state, command.only, command.partitions) }
  return { changes: [], volatile: [], replies: [{ to: token, reply }] }
}

function store(context: Context, groupId: string, positions: readonly StartPosition[]): GroupDecision {
  const edit = editShareGroup(context, groupId)
  const { startPositions } = edit.group
  if (startPositions.size > keptPositionsMax) {
    const used = subscribedTopicsOf(edit.group)
    for (const { topic } of positions) used.add(topic)
    const isUnused = (topic: string) => !used.has(topic) && context.cluster.topics.byName(topic) === undefined
    edit.changes.push(...forgetPositions(groupId, [...startPositions.keys()].filter(isUnused)))
  }
  for (const position of positions) {
    const stored = startPositions.get(position.topic)
    const { offsetReset } = position
    if (stored === undefined || (offsetReset !== '' && offsetReset !== stored.offsetReset))
      edit.changes.push({ type: 'startPositionStored', groupId, ...(stored ?? position), offsetReset })
  }
  return edit.reply(null)
}

export function forgetPositions(groupId: string, topics: readonly string[]): ModernChange[] {
  return topics.length === 0 ? [] : [{ type: 'startPositionsForgotten', groupId, topics }]
}

function groupStarts(
  state: Readonly<GroupsState>,
  only: string | null,
  partitions: readonly NamedPartitionId[],
): GroupStart[] {
  const starts: GroupStart[] = []
  for (const groupId of only === null ? state.groups.keys() : [only]) {
    const group = state.groups.get(groupId)?.modern
    if (group?.type !== 'share') continue
    for (const [at, partition] of partitions.entries()) {
      const stored = storedProgress(state.delivery, { groupId, ...partition })
      if (stored !== undefined) {
        starts.push({ at, groupId, offset: startOffsetOf(stored), leaderEpoch: stored.leaderEpoch })
        continue
      }
      const start = partitionStartOf(group, partition)
      if (start !== null)
        starts.push({ at, groupId, offset: Math.max(0, start.logStart), leaderEpoch: start.leaderEpoch })
    }
  }
  return starts
}
