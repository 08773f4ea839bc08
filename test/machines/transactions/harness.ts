/**
 * A transactions machine with a follower, on a clock that the test advances. Checks after each command that
 * both agree.
 */
import assert from 'node:assert/strict'
import type { ErrorName } from '../../../src/base/error-codes.ts'
import type { Now } from '../../../src/machines/machine.ts'
import type { TransactionCommand, TransactionReplies } from '../../../src/machines/transactions/commands.ts'
import {
  type TransactionSettings,
  transactionSettingDefaults,
} from '../../../src/machines/transactions/settings.ts'
import type { Transaction, TransactionsState } from '../../../src/machines/transactions/state.ts'
import {
  type TransactionsMachine,
  transactionsMachine,
} from '../../../src/machines/transactions/transactions.ts'

type CommandOf<T> = Extract<TransactionCommand, { type: T }>
type WithoutId<C> = C extends unknown ? Omit<C, 'freshProducerId'> : never

const wallZeroMs = 1_700_000_000_000

export class TransactionsHarness {
  readonly machine: TransactionsMachine
  readonly settings: TransactionSettings
  state: TransactionsState
  nowMs = 0
  #replica: TransactionsState
  #producerIds = 1000
  #tokens = 0

  constructor(settings: Partial<TransactionSettings> = {}) {
    this.settings = { ...transactionSettingDefaults, ...settings }
    this.machine = transactionsMachine(this.settings)
    this.state = this.machine.empty()
    this.#replica = this.machine.empty()
    this.machine.onLead(this.state, this.now)
  }

  get now(): Now {
    return { monotonicMs: this.nowMs, wallMs: wallZeroMs + this.nowMs }
  }

  /** Returns the reply, or the name of the error. */
  ask<T extends TransactionCommand['type']>(command: CommandOf<T>): TransactionReplies[T] | ErrorName {
    const token = ++this.#tokens
    const { changes, volatile, replies } = this.machine.decide(this.state, command, this.now, token)
    for (const change of changes) {
      const { key, value } = this.machine.changes.encode(change)
      this.machine.apply(this.state, change)
      this.machine.apply(this.#replica, this.machine.changes.decode(key, value))
    }
    for (const change of volatile) this.machine.applyVolatile(this.state, change, this.now)
    this.#check()
    const [answer, ...others] = replies
    assert.ok(
      answer !== undefined && answer.to === token && others.length === 0,
      'each command has one answer',
    )
    return 'refused' in answer ? answer.refused : (answer.reply as TransactionReplies[T])
  }

  /** As `ask`, with a new producer id when one is needed. Returns 'id/epoch' or the name of the error. */
  askForId(command: WithoutId<CommandOf<'initProducerId' | 'endTxn'>>): string {
    for (const freshProducerId of [null, this.#producerIds]) {
      const reply = this.ask<typeof command.type>({ ...command, freshProducerId })
      if (typeof reply === 'string') return reply
      if (reply.type === 'producerId') return `${reply.producerId}/${reply.producerEpoch}`
      this.#producerIds++
    }
    throw new Error('an id was given')
  }

  advance(ms: number): void {
    const untilMs = this.nowMs + ms
    for (let ticks = 0; this.machine.deadline(this.state) <= untilMs; ticks++) {
      assert.ok(ticks < 10_000, 'a deadline that was handled moves into the future')
      this.nowMs = Math.max(this.nowMs, this.machine.deadline(this.state))
      this.ask({ type: 'tick' })
    }
    this.nowMs = untilMs
  }

  /** As after many transactions. */
  setEpoch(producerEpoch: number, transactionalId = 'tx'): void {
    const transaction = { ...this.transaction(transactionalId), producerEpoch }
    for (const state of [this.state, this.#replica]) {
      this.machine.apply(state, { type: 'transactionStored', transactionalId, transaction })
    }
  }

  failOver(): void {
    this.machine.onResign(this.state)
    this.state = this.machine.image.decode(this.machine.image.encode(this.#replica))
    this.machine.onLead(this.state, this.now)
  }

  transaction(transactionalId = 'tx'): Transaction {
    const found = this.state.transactions.get(transactionalId)
    assert.ok(found !== undefined)
    return found
  }

  /** What the broker does when all markers are written. Returns whether that has changed anything. */
  complete(transactionalId = 'tx'): boolean {
    const before = this.transaction(transactionalId)
    const { producerId, producerEpoch } = before
    this.ask({ type: 'completeTransaction', transactionalId, producerId, producerEpoch })
    return this.transaction(transactionalId) !== before
  }

  /** The follower, and an image, have the same replicated state as the leader. */
  #check(): void {
    const entries = ({ transactions }: TransactionsState) => [...transactions]
    assert.deepEqual(entries(this.#replica), entries(this.state))
    assert.deepEqual(
      entries(this.machine.image.decode(this.machine.image.encode(this.state))),
      entries(this.state),
    )
    const open = [...this.state.transactions].filter(([, { phase }]) => phase === 'Ongoing')
    assert.equal(
      this.state.deadlines.size,
      open.length,
      'every open transaction has a deadline, and no other',
    )
  }
}

/** A client of one transactional id, which remembers its id and epoch. */
export class TransactionalClient {
  readonly harness: TransactionsHarness
  readonly transactionVersion: 0 | 2
  readonly transactionalId: string
  producerId = -1
  producerEpoch = -1

  constructor(harness: TransactionsHarness, transactionVersion: 0 | 2, transactionalId = 'tx') {
    this.harness = harness
    this.transactionVersion = transactionVersion
    this.transactionalId = transactionalId
  }

  /** @param isContinued asks for the next epoch of its id (KIP-360) */
  init({ timeoutMs = 60_000, isContinued = false } = {}): string {
    const { transactionalId, producerId, producerEpoch } = this
    const current = isContinued ? { producerId, producerEpoch } : null
    return this.#take(this.harness.askForId({ type: 'initProducerId', transactionalId, timeoutMs, current }))
  }

  add(...indexes: number[]): ErrorName {
    const { transactionalId, producerId, producerEpoch, transactionVersion } = this
    const partitions = new Map([['events', new Set(indexes)]])
    return (
      this.harness.ask<'addPartitions'>({
        type: 'addPartitions',
        transactionalId,
        producerId,
        producerEpoch,
        partitions,
        transactionVersion,
      }) ?? 'NONE'
    )
  }

  verify(...indexes: number[]): ErrorName[] | ErrorName {
    const { transactionalId, producerId, producerEpoch } = this
    const partitions = new Map([['events', new Set(indexes)]])
    const verified = this.harness.ask<'verifyPartitions'>({
      type: 'verifyPartitions',
      transactionalId,
      producerId,
      producerEpoch,
      partitions,
    })
    return typeof verified === 'string' ? verified : verified.map(({ error }) => error)
  }

  /** @param isLost the response does not reach the client, which keeps its epoch */
  end(isCommit: boolean, { isLost = false } = {}): string {
    const { transactionalId, producerId, producerEpoch, transactionVersion } = this
    const answer = this.harness.askForId({
      type: 'endTxn',
      transactionalId,
      producerId,
      producerEpoch,
      isCommit,
      transactionVersion,
    })
    return isLost ? answer : this.#take(answer)
  }

  #take(answer: string): string {
    const [id, epoch] = answer.split('/').map(Number)
    if (id !== undefined && epoch !== undefined) {
      this.producerId = id
      this.producerEpoch = epoch
    }
    return answer
  }
}
