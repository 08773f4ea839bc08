/** Decides the commands on a share group's delivery state, after checking the group. */

import { Refused } from '../../base/errors.ts'
import { decideShareCommand, type ShareCommand } from '../share-state/commands.ts'
import type { GroupChange } from './changes.ts'
import type { GroupDecision } from './draft.ts'
import { modernGroupOf } from './lookup.ts'
import type { Context } from './modern/context.ts'
import { editShareGroup } from './modern/share-heartbeat.ts'
import { forgetPositions } from './modern/start-decisions.ts'

/** @throws Refused GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, FENCED_STATE_EPOCH */
export function decideDelivery(context: Context, command: ShareCommand): GroupDecision {
  const { state, token } = context
  const { type, groupId } = command
  const creation = type === 'alterShareOffsets' ? editShareGroup(context, groupId).decision : null
  if (type === 'openShareState' || type === 'deleteShareOffsets') modernGroupOf(state, groupId, 'share')
  const members = state.groups.get(groupId)?.modern?.members.size ?? 0
  if (members > 0 && (type === 'alterShareOffsets' || type === 'deleteShareOffsets'))
    throw new Refused('NON_EMPTY_GROUP', 'The group is not empty.')
  const { changes, reply } = decideShareCommand(state.delivery, command)
  if (command.type === 'deleteShareOffsets') return withoutPositions(context, command, changes)
  return {
    changes: [...(creation?.changes ?? []), ...changes],
    volatile: creation?.volatile ?? [],
    replies: [{ to: token, reply }],
  }
}

/** Deletes the start positions with the offsets, so that the group starts anew when it next subscribes. */
function withoutPositions(
  { state, cluster, token }: Context,
  { groupId, topicIds: named }: Extract<ShareCommand, { type: 'deleteShareOffsets' }>,
  changes: readonly GroupChange[],
): GroupDecision {
  const { startPositions } = modernGroupOf(state, groupId, 'share')
  const subscribed = named
    .flatMap((id) => cluster.topics.byId(id) ?? [])
    .filter(({ name }) => startPositions.has(name))
  const topicIds = named.filter(
    (topicId) =>
      state.delivery.groups.get(groupId)?.has(topicId) === true ||
      subscribed.some(({ id }) => id === topicId),
  )
  return {
    changes: [
      ...changes,
      ...forgetPositions(
        groupId,
        subscribed.map(({ name }) => name),
      ),
    ],
    volatile: [],
    replies: [{ to: token, reply: { topicIds } }],
  }
}
