/**
 * Makes the hard state (epoch and vote) durable, and holds back the messages that depend on it. Votes, vote requests
 * and acknowledgements are sent only when a crash can no longer undo their epoch.
 */
import { OutOfResources } from '../base/errors.ts'
import type { Envelope } from '../raft/message.ts'
import type { HardState } from '../raft/ready.ts'
import type { HardStateFile } from './hard-state-file.ts'
import type { LogEntries } from './log-entries.ts'
import type { MemberContext } from './member-context.ts'
import type { SyncTask } from './sync-queue.ts'

/** The delay before a hard state is stored again after the disk was full. */
const shortageRetryMs = 500
/**
 * Outgoing messages wait until the epoch and vote are on disk, which can take long if the disk is full. At most this
 * many messages wait. Older ones are dropped, which is safe because Raft tolerates lost messages.
 */
const waitingMessagesMax = 256

export class HardStateWriter implements SyncTask {
  readonly #file: HardStateFile
  readonly #context: MemberContext
  #isRequired: boolean
  /** The newest hard state that is not stored yet. */
  #hardState: HardState | null = null
  #isStoring = false
  #isWaitingForSpace = false
  #messages: Envelope<LogEntries>[] = []

  constructor(context: MemberContext, file: HardStateFile) {
    this.#file = file
    this.#context = context
    this.#isRequired = context.requiredFiles.has('vote')
  }

  get isFirst(): boolean {
    return !this.#isRequired
  }

  store(hardState: HardState): void {
    this.#hardState = hardState
    if (this.#isStoring) return
    this.#isStoring = true
    this.#context.host.syncs.request(this)
  }

  /** Sends the messages at once, or, if the epoch and vote are being stored, as soon as they are on disk. */
  sendAfterHardState(messages: readonly Envelope<LogEntries>[]): void {
    if (this.#isStoring) this.#messages = [...this.#messages, ...messages].slice(-waitingMessagesMax)
    else this.#context.send(messages)
  }

  /** Drops the hard state and the messages that are still waiting. */
  stop(): void {
    this.#hardState = null
    this.#messages = []
  }

  /** Retries storing the hard state, if the last attempt lacked disk space. */
  retry(): void {
    if (!this.#isWaitingForSpace) return
    this.#isWaitingForSpace = false
    this.#context.host.syncs.request(this)
  }

  /** Stores the pending epoch and vote. The broker's sync queue calls this method when it has a free slot. */
  async sync(): Promise<void> {
    const running = this.#run()
    this.#context.background.spawn(() => running)
    await running
  }

  async #run(): Promise<void> {
    while (this.#hardState !== null) {
      const hardState = this.#hardState
      this.#hardState = null
      try {
        await this.#file.store(hardState)
      } catch (error) {
        this.#failed(hardState, error)
        return
      }
      if (!this.#isRequired) {
        this.#context.background.spawn(() => this.#require(hardState))
        return
      }
      this.#onDurable(hardState)
    }
    this.#sendWaiting()
  }

  /**
   * Adds the file `vote` to the list of files that must exist, so that a restart notices if the file is lost.
   * This step bypasses the broker's queue of disk syncs, so that many replicas can update the list with one sync.
   */
  async #require(hardState: HardState): Promise<void> {
    try {
      await this.#context.host.syncs.whenRoundEnds()
      await this.#context.requiredFiles.add('vote')
    } catch (error) {
      this.#failed(hardState, error)
      return
    }
    this.#isRequired = true
    this.#onDurable(hardState)
    if (this.#hardState === null) this.#sendWaiting()
    else this.#context.host.syncs.request(this)
  }

  #onDurable({ epoch }: HardState): void {
    this.#context.step({ type: 'hardStateDurable', epoch, nowMs: this.#context.host.nowMs() })
  }

  #failed(hardState: HardState, error: unknown): void {
    if (error instanceof OutOfResources) {
      this.#hardState ??= hardState
      this.#isWaitingForSpace = true
      this.#context.scheduleSync(shortageRetryMs)
    } else {
      // Never send the waiting messages, because they depend on a hard state that a restart could lose.
      this.#context.fail(error)
    }
  }

  #sendWaiting(): void {
    this.#isStoring = false
    const messages = this.#messages
    this.#messages = []
    this.#context.send(messages)
  }
}
