/**
 * Makes hard states durable, and holds back the messages that depend on them: votes, candidacies and
 * acknowledgements are sent only when a crash can no longer undo the epoch that they name.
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
/** On a full disk, each heartbeat adds a waiting reply. Only the newest are kept: Raft tolerates lost messages. */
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

  store(hardState: HardState): void {
    this.#hardState = hardState
    if (this.#isStoring) return
    this.#isStoring = true
    this.#context.host.syncs.request(this)
  }

  /** Sends the messages when every earlier hard state is durable, which is usually at once. */
  sendAfterHardState(messages: readonly Envelope<LogEntries>[]): void {
    if (this.#isStoring) this.#messages = [...this.#messages, ...messages].slice(-waitingMessagesMax)
    else this.#context.send(messages)
  }

  /** Drops the hard state and the messages that are still waiting. */
  stop(): void {
    this.#hardState = null
    this.#messages = []
  }

  /** Stores the hard state again, if the disk was full. */
  retry(): void {
    if (!this.#isWaitingForSpace) return
    this.#isWaitingForSpace = false
    this.#context.host.syncs.request(this)
  }

  /** Called by the sync queue. */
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

  /** Records `vote` as a required file. It runs outside the sync queue, so that many members share one sync. */
  async #require(hardState: HardState): Promise<void> {
    try {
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
      // Never send the waiting messages, because a restart could forget the hard state that they promise.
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
