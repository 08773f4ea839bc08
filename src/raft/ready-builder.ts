import { noItems, withItem } from '../base/short-list.ts'
import type { Envelope } from './message.ts'
import type { HardState, LogRead, Notice, Operation, Ready, Status } from './ready.ts'

class PendingReady<Entries> implements Ready<Entries> {
  operations: Operation<Entries>[] = noItems
  hardState: HardState | null = null
  messages: Envelope<Entries>[] = noItems
  messagesAfterHardState: Envelope<Entries>[] = noItems
  reads: LogRead[] = noItems
  highWatermark = -1
  status: Status | null = null
  notices: Notice[] = noItems
}

const emptyReady: Ready<never> = new PendingReady()

/** Collects the Raft core's output for the next `Ready`. Nothing is allocated until there is some output. */
export class ReadyBuilder<Entries> {
  /** Any code that may change the `Status` must set this flag. The status is recomputed only when the flag is set. */
  statusMayChange = true
  #pending: PendingReady<Entries> | null = null
  #status: Status | null = null

  get #ready(): PendingReady<Entries> {
    this.#pending ??= new PendingReady()
    return this.#pending
  }

  apply(operation: Operation<Entries>): void {
    const ready = this.#ready
    ready.operations = withItem(ready.operations, operation)
  }

  storeHardState(hardState: HardState): void {
    this.#ready.hardState = hardState
  }

  send(envelope: Envelope<Entries>): void {
    const ready = this.#ready
    ready.messages = withItem(ready.messages, envelope)
  }

  sendAfterHardState(envelope: Envelope<Entries>): void {
    const ready = this.#ready
    ready.messagesAfterHardState = withItem(ready.messagesAfterHardState, envelope)
  }

  read(read: LogRead): void {
    const ready = this.#ready
    ready.reads = withItem(ready.reads, read)
  }

  setHighWatermark(position: number): void {
    this.#ready.highWatermark = position
  }

  /** Adds `status` to the next `Ready`, unless it is unchanged. */
  setStatus(status: Status): void {
    this.statusMayChange = false
    const last = this.#status
    const fields = Object.keys(status) as (keyof Status)[]
    if (last !== null && fields.every((field) => status[field] === last[field])) return
    this.#status = status
    this.#ready.status = status
  }

  notify(notice: Notice): void {
    const ready = this.#ready
    ready.notices = withItem(ready.notices, notice)
  }

  /**
   * Drops the received snapshot chunks that were not reported yet. They are stale once the role or the log has changed.
   */
  dropChunks(): void {
    const ready = this.#pending
    if (ready === null || ready.notices.length === 0) return
    ready.notices = ready.notices.filter(({ type }) => type !== 'chunkReceived')
  }

  take(): Ready<Entries> {
    const ready = this.#pending ?? emptyReady
    this.#pending = null
    return ready
  }
}
