/**
 * Makes ballots durable, and holds back the messages that depend on them: votes, candidacies and
 * acknowledgements are sent only when a crash can no longer undo the epoch that they name.
 */
import { OutOfResources } from '../base/errors.ts'
import type { Envelope } from '../raft/message.ts'
import type { Ballot } from '../raft/ready.ts'
import type { BallotFile } from './ballot-file.ts'
import type { LogEntries } from './log-entries.ts'
import type { RaftDriver } from './raft-driver.ts'
import { type RequiredFiles, untracked } from './required-files.ts'
import type { SyncTask } from './sync-queue.ts'

/** The pause before a ballot is stored again that found no room. */
const shortageRetryMs = 500

type BallotDriver = Pick<RaftDriver, 'background' | 'host' | 'member' | 'send' | 'step'>

export class BallotWriter implements SyncTask {
  readonly #driver: BallotDriver
  readonly #file: BallotFile
  readonly #requiredFiles: RequiredFiles
  #isRequired: boolean
  /** The newest ballot that is not stored yet. */
  #ballot: Ballot | null = null
  #isStoring = false
  #isWaitingForRoom = false
  #messages: Envelope<LogEntries>[] = []

  constructor(driver: BallotDriver, file: BallotFile, requiredFiles: RequiredFiles = untracked) {
    this.#driver = driver
    this.#file = file
    this.#requiredFiles = requiredFiles
    this.#isRequired = requiredFiles.has('vote')
  }

  store(ballot: Ballot): void {
    this.#ballot = ballot
    if (this.#isStoring) return
    this.#isStoring = true
    this.#driver.host.syncs.request(this)
  }

  /** Sends the messages when every earlier ballot is durable, which is usually at once. */
  sendAfterBallot(messages: readonly Envelope<LogEntries>[]): void {
    if (messages.length === 0) return
    if (this.#isStoring) this.#messages.push(...messages)
    else this.#driver.send(messages)
  }

  /** Drops the ballot and the messages that are still waiting. */
  stop(): void {
    this.#ballot = null
    this.#messages = []
  }

  /** Stores the ballot again that found no room. */
  retry(): void {
    if (!this.#isWaitingForRoom) return
    this.#isWaitingForRoom = false
    this.#driver.host.syncs.request(this)
  }

  /** Called by the sync queue. */
  async sync(): Promise<void> {
    const running = this.#run()
    this.#driver.background.run(running)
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
        this.#driver.background.run(this.#require(ballot))
        return
      }
      this.#stored(ballot)
    }
    this.#sendWaiting()
  }

  /** Runs outside of the sync queue, so that the records of many first ballots share one sync. */
  async #require(ballot: Ballot): Promise<void> {
    try {
      await this.#requiredFiles.add('vote')
    } catch (error) {
      this.#failed(ballot, error)
      return
    }
    this.#isRequired = true
    this.#stored(ballot)
    if (this.#ballot === null) this.#sendWaiting()
    else this.#driver.host.syncs.request(this)
  }

  #stored({ epoch }: Ballot): void {
    this.#driver.step({ type: 'ballotDurable', epoch, nowMs: this.#driver.host.nowMs() })
  }

  #failed(ballot: Ballot, error: unknown): void {
    const { host, member } = this.#driver
    if (error instanceof OutOfResources) {
      this.#ballot ??= ballot
      this.#isWaitingForRoom = true
      host.scheduleFlush(member, shortageRetryMs)
    } else {
      // The waiting messages are never sent: what they promise could be forgotten.
      member.fail(error)
    }
  }

  #sendWaiting(): void {
    this.#isStoring = false
    const messages = this.#messages
    this.#messages = []
    this.#driver.send(messages)
  }
}
