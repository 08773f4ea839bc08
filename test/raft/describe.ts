/** Describes messages in a line each. `7@2`: position 7, after an entry of epoch 2. */
import type { Membership } from '../../src/raft/membership.ts'
import type { Message } from '../../src/raft/message.ts'
import { describeEntries, type Entry } from './member.ts'

export function describeMessage(message: Message<readonly Entry[]>): string {
  const { epoch } = message
  switch (message.type) {
    case 'voteRequest': {
      const kind = message.preVote ? 'pre-vote?' : message.transfer ? 'vote (transfer)?' : 'vote?'
      return `${kind} epoch ${epoch}, my log ${message.endPosition}@${message.lastEpoch}`
    }
    case 'voteReply':
      return `${message.preVote ? 'pre-vote' : 'vote'} ${message.granted ? 'yes' : 'no'}, epoch ${epoch}`
    case 'appendRequest': {
      const where = `epoch ${epoch}, after ${message.from}@${message.fromEpoch}`
      const what =
        message.entries === null ? `agree? ${where}` : `append ${where}: ${describeEntries(message.entries)}`
      return `${what}, hw ${message.highWatermark}`
    }
    case 'appendReply':
      return `appended epoch ${epoch}, matched ${message.matched}, durable ${message.durable}`
    case 'conflict':
      return `conflict epoch ${epoch}, at ${message.from}, try ${message.position}@${message.positionEpoch}`
    case 'heartbeatRequest':
      return `heartbeat epoch ${epoch}, hw ${message.highWatermark}${quiescePromise(message.session)}`
    case 'heartbeatReply':
      return `heartbeat reply epoch ${epoch}, matched ${message.matched}, durable ${message.durable}${quiescePromise(message.session)}`
    case 'commitNotification':
      return `commit epoch ${epoch}, hw ${message.highWatermark}`
    case 'timeoutNow':
      return `campaign now! epoch ${epoch}`
    case 'installRequest': {
      const { position, positionEpoch, membership, at, chunk, size } = message
      const image = size > 0 ? `, image ${at} to ${at + chunk.length} of ${size}` : ''
      return `install epoch ${epoch}, at ${position}@${positionEpoch}, ${describeMembership(membership)}${image}`
    }
    case 'installReply':
      return `installed epoch ${epoch}, ${message.received} bytes at ${message.position}`
    case 'aheadOfLeader':
      return `ahead epoch ${epoch}, matched ${message.matched}`
    case 'removalPosition':
      return `removal epoch ${epoch}, below ${message.position}`
    case 'fenced':
      return `fenced, mine is epoch ${epoch}`
  }
}

const quiescePromise = (session: number): string =>
  session === 0 ? '' : `, quiesce promise in session ${session}`

/** `{1 2 3}`, or `{1 2 3 -> 2 3 4}` when joint. */
export function describeMembership({ voters, outgoing }: Pick<Membership, 'voters' | 'outgoing'>): string {
  return `{${outgoing.length > 0 ? `${outgoing.join(' ')} -> ` : ''}${voters.join(' ')}}`
}
