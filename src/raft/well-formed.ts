/** What holds for every message of a correct member, whatever its log. The core drops any other message. */
import type { PlacedMembership } from './membership.ts'
import type { AppendRequest, Message } from './message.ts'

type MembershipsIn<Entries> = (entries: Entries) => readonly PlacedMembership[]

/** Epochs are stored as int32. The margin leaves room for the elections that follow. */
const epochMax = 2 ** 31 - 2 ** 20

export function isWellFormedMessage<Entries>(
  message: Message<Entries>,
  membershipsIn: MembershipsIn<Entries>,
): boolean {
  if (message.epoch > epochMax) return false
  switch (message.type) {
    case 'appendRequest':
      return areRangesInOrder(message) && areMembershipsInOrder(message, membershipsIn)
    case 'appendReply':
    case 'heartbeatReply':
      return message.durable <= message.matched
    case 'installRequest': {
      const { epoch, position, positionEpoch, offset, start, membership, size } = message
      const isPlaced = offset >= 0 && offset <= Math.min(start, position) && positionEpoch <= epoch
      return isPlaced && size >= 0 && membership.position < position && membership.voters.length > 0
    }
    case 'installReply':
      return message.received >= 0
    default:
      return true
  }
}

function areRangesInOrder(request: AppendRequest<unknown>): boolean {
  let position = request.from
  let epoch = request.fromEpoch
  for (const range of request.epochRanges) {
    if (range.until <= position || range.epoch < epoch) return false
    position = range.until
    epoch = range.epoch
  }
  return request.from >= 0 && epoch <= request.epoch
}

function areMembershipsInOrder<Entries>(
  { from, epochRanges, entries }: AppendRequest<Entries>,
  membershipsIn: MembershipsIn<Entries>,
): boolean {
  if (entries === null) return epochRanges.length === 0
  let next = from
  for (const { position, voters } of membershipsIn(entries)) {
    if (position < next || voters.length === 0) return false
    next = position + 1
  }
  return next <= (epochRanges.at(-1)?.until ?? from)
}
