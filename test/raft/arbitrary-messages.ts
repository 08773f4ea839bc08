/** Messages of every kind whose fields are drawn at random, near enough to a member's state to have an effect. */
import type { PlacedMembership } from '../../src/raft/membership.ts'
import type { EpochRange, Message } from '../../src/raft/message.ts'
import type { SeededRandom } from '../../src/testkit/world/seeded-random.ts'

export interface Receiver<Entries> {
  readonly epoch: number
  readonly end: number
  epochBefore(position: number): number
  entriesFor(from: number, ranges: readonly EpochRange[]): Entries
}

export function arbitraryMembership(random: SeededRandom, position: number): PlacedMembership {
  const some = () => [1, 2, 3].filter(() => random.below(4) > 0)
  return {
    position,
    voters: some(),
    outgoing: random.below(4) === 0 ? some() : [],
    revision: random.below(3),
  }
}

export function arbitraryMessage<Entries>(
  random: SeededRandom,
  receiver: Receiver<Entries>,
): Message<Entries> {
  const oneIn = (count: number) => random.below(count) === 0
  const near = (value: number) => (oneIn(6) ? value + random.below(5) - 2 : value)
  const anywhere = () => (oneIn(2) ? near(receiver.end) : random.below(receiver.end + 6) - 1)
  const epoch = oneIn(200) ? 2 ** 31 - 1 : near(receiver.epoch)
  const [position, other] = [anywhere(), anywhere()]
  const positionEpoch = near(receiver.epochBefore(position))
  const [attempt, session, sentMs] = [random.below(3), random.below(2), random.below(5000)]
  switch (random.below(18)) {
    case 0:
      return {
        type: 'voteRequest',
        epoch,
        preVote: oneIn(2),
        transfer: oneIn(2),
        lastEpoch: positionEpoch,
        endPosition: position,
      }
    case 1:
    case 2:
      return { type: 'voteReply', epoch: epoch + 1, preVote: true, granted: !oneIn(8) }
    case 3:
    case 4:
      return { type: 'voteReply', epoch, preVote: false, granted: !oneIn(8) }
    case 5:
    case 6:
      return { type: 'appendReply', epoch, matched: position, durable: near(position) }
    case 7:
      if (oneIn(4)) return { type: 'aheadOfLeader', epoch, matched: other }
      if (oneIn(4)) return { type: 'removalPosition', epoch, position }
      return { type: 'conflict', epoch, from: other, position, positionEpoch, attempt }
    case 8:
      return { type: 'heartbeatRequest', epoch, sentMs, highWatermark: position, session }
    case 9:
      return { type: 'heartbeatReply', epoch, sentMs, matched: position, durable: near(position), session }
    case 10:
      return { type: 'commitNotification', epoch, highWatermark: position }
    case 11:
      return { type: oneIn(4) ? 'fenced' : 'timeoutNow', epoch }
    case 12:
      return { type: 'installReply', epoch, position, received: near(0) }
    case 13: {
      const membership = arbitraryMembership(random, near(position - 1))
      const image = { size: near(0), crc: 0, at: near(0), chunk: Buffer.alloc(0) }
      return {
        type: 'installRequest',
        epoch,
        position,
        positionEpoch,
        offset: other,
        start: near(other),
        membership,
        ...image,
      }
    }
    default: {
      const epochRanges = [positionEpoch, epoch]
        .filter(() => !oneIn(3))
        .map((one, at) => ({ epoch: near(one), until: near(position + 3 * (at + 1)) }))
      const entries = epochRanges.length === 0 ? null : receiver.entriesFor(position, epochRanges)
      return {
        type: 'appendRequest',
        epoch,
        from: position,
        fromEpoch: positionEpoch,
        epochRanges,
        entries,
        highWatermark: other,
        attempt,
      }
    }
  }
}
