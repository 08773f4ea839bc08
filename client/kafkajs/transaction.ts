/**
 * A transaction of kafkajs on one of the client. As in kafkajs, it is active only until `commit` or `abort` is called.
 *
 *     open --commit, abort--> ending --> ended
 *                              ^  '--> commit failed
 *                              '--commit, abort--'
 */
import type { OffsetToCommit } from '../base/offsets.ts'
import type { Transaction } from '../transactions/transaction.ts'
import { check } from './error-mapping.ts'
import type { MembershipLookup } from './kafka.ts'
import { flattenOffsets } from './offsets.ts'
import type { MessageSender } from './send.ts'
import type { Session } from './session.ts'
import type * as api from './types.ts'

export interface TransactionOwner {
  readonly session: Session
  readonly messages: MessageSender
  readonly memberships: ReadonlySet<MembershipLookup>
  /** Returns true once `disconnect` has been called, which aborts the transaction. */
  hasDisconnected(): boolean
  /** @throws KafkaJSError while the producer is not connected */
  checkConnected(): void
}

export interface AdaptedTransaction {
  readonly transaction: api.Transaction
  /** Makes way for the next transaction: waits for a pending end, and gives up a failed commit. Never rejects. */
  release(): Promise<void>
}

type State = 'open' | 'ending' | 'commit failed' | 'ended'

export function adaptTransaction(inner: Transaction, owner: TransactionOwner): AdaptedTransaction {
  const { session, messages, memberships } = owner
  const fail = (error: unknown): Promise<never> => Promise.reject(session.finalError(error))
  const sent: [groupId: string, offsets: OffsetToCommit[]][] = []
  let state: State = 'open'
  /** Resolves when the last `commit` or `abort` has succeeded or failed. */
  let settled: Promise<unknown> = Promise.resolve()

  function innerIn(...allowed: State[]): Transaction {
    check(allowed.includes(state), 'The transaction has ended: begin a new one')
    owner.checkConnected()
    check(!owner.hasDisconnected(), 'The transaction was ended by disconnect: begin a new one')
    return inner
  }

  async function end(how: 'commit' | 'abort'): Promise<void> {
    innerIn('open', 'commit failed')
    state = 'ending'
    const outcome = session.calls.run(() => messages.drain().then(() => inner[how]()))
    settled = Promise.allSettled([outcome]).then(([{ status }]) => {
      state = how === 'commit' && status === 'rejected' ? 'commit failed' : 'ended'
    })
    await settled
    await outcome.catch(fail)
  }

  return {
    transaction: {
      ...messages.senderFor(() => innerIn('open'), true),
      async sendOffsets(given) {
        check(
          given?.consumerGroupId && Array.isArray(given.topics),
          'sendOffsets needs consumerGroupId and topics',
        )
        const { consumerGroupId: groupId, topics } = given
        const offsets = flattenOffsets(topics)
        innerIn('open')
        const topicIds = new Map(
          [...memberships].flatMap((membershipIn) => [...(membershipIn(groupId)?.topicIdsOf(offsets) ?? [])]),
        )
        if (offsets.length > 0) await inner.commitOffsetsOfTopics({ groupId, offsets }, topicIds).catch(fail)
        sent.push([groupId, offsets])
      },
      async commit() {
        await end('commit')
        for (const [groupId, offsets] of sent)
          for (const membershipIn of memberships) membershipIn(groupId)?.markCommitted(offsets)
      },
      abort: () => end('abort'),
      isActive: () => state === 'open' && !owner.hasDisconnected(),
    },
    async release() {
      await settled
      if (inner.hasEnded) return
      // The application has been told that the outcome of its commit is unknown.
      await end('abort').catch(() => settled)
    },
  }
}
