/** Aborts transactions that exceed their timeout, and forgets transactional ids that are idle for long. */
import { Refused } from '../../base/errors.ts'
import type { Now, Token } from '../machine.ts'
import type { TransactionVolatile } from './apply.ts'
import type { TransactionChange } from './changes.ts'
import type { TransactionDecision } from './decision.ts'
import type { TransactionSettings } from './settings.ts'
import { isPrepared, type TransactionsState } from './state.ts'
import { fence } from './transitions.ts'

/** The transactions that one tick aborts. It is limited, because after a stall all may be due at once. */
const transactionsPerTick = 100
/** The limit on the total length of the ids that expire in one change, which has to fit into a batch. */
const expiredCharactersMax = 65_536

export function tick(
  state: Readonly<TransactionsState>,
  now: Now,
  token: Token,
  settings: TransactionSettings,
): TransactionDecision {
  const changes: TransactionChange[] = []
  const volatile: TransactionVolatile[] = []
  for (const transactionalId of state.deadlines.upTo(now.monotonicMs, transactionsPerTick)) {
    volatile.push({ type: 'deadlineSet', transactionalId, deadlineMs: null })
    const transaction = state.transactions.get(transactionalId)
    if (transaction?.phase !== 'Ongoing') continue
    const aborted = fence(transaction, now.wallMs)
    changes.push({ type: 'transactionStored', transactionalId, transaction: aborted })
  }
  if (state.expiryMs <= now.monotonicMs) {
    const transactionalIds = oldestIdle(state, Number.POSITIVE_INFINITY, now.wallMs - settings.expirationMs)
    if (transactionalIds.length > 0) changes.push({ type: 'transactionsExpired', transactionalIds })
    const expiryMs = now.monotonicMs + (transactionalIds.length > 0 ? 0 : settings.expiryIntervalMs)
    volatile.push({ type: 'expirySet', expiryMs })
  }
  return { changes, volatile, replies: [{ to: token, reply: null }] }
}

/** Recomputes all deadlines from the wall clock, so that the next tick applies those that have passed. */
export function expireNow(state: Readonly<TransactionsState>, now: Now, token: Token): TransactionDecision {
  const volatile: TransactionVolatile[] = [{ type: 'expirySet', expiryMs: now.monotonicMs }]
  for (const [transactionalId, transaction] of state.transactions) {
    if (transaction.phase === 'Ongoing')
      volatile.push({
        type: 'deadlineSet',
        transactionalId,
        deadlineMs: deadlineByWallClock(transaction, now),
      })
  }
  return { changes: [], volatile, replies: [{ to: token, reply: null }] }
}

/** The monotonic time at which an ongoing transaction times out. */
export function deadlineByWallClock(
  { startMs, timeoutMs }: { startMs: number; timeoutMs: number },
  now: Now,
): number {
  return now.monotonicMs + Math.min(timeoutMs, Math.max(0, startMs + timeoutMs - now.wallMs))
}

/** A thousandth of the limit is evicted at once, because each search is slow: it walks over the Map's deleted entries. */
const idsPerEviction = (transactionsMax: number): number => Math.ceil(transactionsMax / 1000)

/** Whether the ids are at their limit, apart from the places that one eviction frees. */
export function isAtLimit({ transactions }: Readonly<TransactionsState>, transactionsMax: number): boolean {
  return transactions.size > transactionsMax - idsPerEviction(transactionsMax)
}

/**
 * Returns the change that frees a place for a new transactional id, if one is needed.
 * @throws Refused POLICY_VIOLATION when every id has an unfinished transaction
 */
export function evictions(
  state: Readonly<TransactionsState>,
  { transactionsMax }: TransactionSettings,
): TransactionChange[] {
  const excess = state.transactions.size - transactionsMax
  if (excess < 0) return []
  const transactionalIds = oldestIdle(
    state,
    excess + idsPerEviction(transactionsMax),
    Number.POSITIVE_INFINITY,
  )
  if (transactionalIds.length > 0) return [{ type: 'transactionsExpired', transactionalIds }]
  throw new Refused(
    'POLICY_VIOLATION',
    `all ${state.transactions.size} transactional ids of this coordinator have an unfinished transaction; raise lograft.transactional.ids.max`,
  )
}

/** The least recently changed ids without an unfinished transaction, as many as fit into one change. */
function oldestIdle(
  { transactions }: Readonly<TransactionsState>,
  countMax: number,
  updatedMsMax: number,
): string[] {
  const ids: string[] = []
  let characters = 0
  for (const [transactionalId, transaction] of transactions) {
    if (transaction.updatedMs > updatedMsMax || ids.length >= countMax || characters >= expiredCharactersMax)
      break
    if (transaction.phase === 'Ongoing' || isPrepared(transaction)) continue
    ids.push(transactionalId)
    characters += transactionalId.length
  }
  return ids
}
