/**
 * Makes ballots durable, and holds back the messages that depend on them: votes, candidacies and
 * acknowledgements are sent only when a crash can no longer undo the epoch that they name.
 */
import { OutOfResources } from '../base/errors.ts'
import type { Envelope } from '../raft/message.ts'
import type { Ballot } from '../raft/ready.ts'
import type { BallotFile } from './ballot-file.ts'
import type { LogEntries } from './log-entries.ts'
import type { MemberContext } from './member-context.ts'
import type { SyncTask } from './sync-queue.ts'

/** The delay before a ballot is stored again after the disk was full. */
const shortageRetryMs = 500
/** On a full disk, each heartbeat adds a waiting reply. Only the newest are kept: Raft tolerates lost messages. */
const waitingMessagesMax = 256

export class BallotWriter implements SyncTask {
  readonly #file: BallotFile
  readonly #context: MemberContext
  #isRequired: boolean
  /** The newest ballot that is not stored yet. */
  #ballot: Ballot | null = null
  #isStoring = false
  #isWaitingForSpace = false
  #messages: Envelope<LogEntries>[] = []

  constructor(context: MemberContext, file: BallotFile) {
    this.#file = file
    this.#context = context
    this.#isRequired = context.requiredFiles.has('vote')
  }

  store(ballot: Ballot): void {
    this.#ballot = ballot
    if (this.#isStoring) return
    this.#isStoring = true
    this.#context.host.syncs.request(this)
  }

  /** Sends the messages when every earlier ballot is durable, which is usually at once. */
  sendAfterBallot(messages: readonly Envelope<LogEntries>[]): void {
    if (this.#isStoring) this.#messages = [...this.#messages, ...messages].slice(-waitingMessagesMax)
    else this.#context.send(messages)
  }

  /** Drops the ballot and the messages that are still waiting. */
  stop(): void {
    this.#ballot = null
    this.#messages = []
  }

  /** Stores the ballot again, if the disk was full. */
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
    while (this.#ballot !== null) {
      const ballot = this.#ballot
      this.#ballot = null
      try {
        await this.#file.store(ballot)
      } catch (error) {
        this.#failed(ballot, error)
        return
      }
      if (!this.#isRequired) {
        this.#context.background.spawn(() => this.#require(ballot))
        return
      }
      this.#onDurable(ballot)
    }
    this.#sendWaiting()
  }

  /** Records `vote` as a required file. It runs outside the sync queue, so that many members share one sync. */
  async #require(ballot: Ballot): Promise<void> {
    try {
      await this.#context.requiredFiles.add('vote')
    } catch (error) {
      this.#failed(ballot, error)
      return
    }
    this.#isRequired = true
    this.#onDurable(ballot)
    if (this.#ballot === null) this.#sendWaiting()
    else this.#context.host.syncs.request(this)
  }

  #onDurable({ epoch }: Ballot): void {
    this.#context.step({ type: 'ballotDurable', epoch, nowMs: this.#context.host.nowMs() })
  }

  #failed(ballot: Ballot, error: unknown): void {
    if (error instanceof OutOfResources) {
      this.#ballot ??= ballot
      this.#isWaitingForSpace = true
      this.#context.scheduleSync(shortageRetryMs)
    } else {
      // Never send the waiting messages, because a restart could forget the ballot that they promise.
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
