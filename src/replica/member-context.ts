/** The state that the components of one replica share. They also report events to each other through `notify`. */
import { Faulted, type Refused } from '../base/errors.ts'
import { brokerEvent, type EventLevel, type EventName } from '../base/event.ts'
import { noItems, withItem } from '../base/short-list.ts'
import { TaskScope } from '../io/task-scope.ts'
import type { Log } from '../log/log.ts'
import type { Event } from '../raft/event.ts'
import type { Envelope } from '../raft/message.ts'
import type { Raft } from '../raft/raft.ts'
import type { Notice, Status } from '../raft/ready.ts'
import type { LogEntries } from './log-entries.ts'
import type { HostedMember, MemberHost } from './member-host.ts'
import { isOffline } from './refusals.ts'
import type { RequiredFiles } from './required-files.ts'

/** An event that the Raft core or one of a replica's components reports to `QuorumMember`, which routes it. */
export type MemberNotice =
  | Notice
  | { readonly type: 'statusChanged'; readonly before: Status; readonly status: Status }
  | { readonly type: 'controlEntryAppended' | 'logReplaced' | 'writeStalled' }
  | { readonly type: 'truncated'; readonly position: number }
  | { readonly type: 'deletionAccepted'; readonly start: number }
  | { readonly type: 'failed'; readonly fault: Faulted }

/** A 'closing' replica syncs its log and responds to waiting callers, but accepts nothing new. 'failed' is final. */
export type MemberState = 'running' | 'closing' | 'closed' | 'failed'

/** A component that is called at the end of each event-loop turn, until its work is done. */
export interface TurnWatcher {
  /** Returns whether the watcher has to be called at the end of the next turn too. */
  endTurn(): boolean
}

export type MemberResources = Pick<
  MemberContext,
  'name' | 'hasMachine' | 'host' | 'log' | 'raft' | 'requiredFiles'
>

export class MemberContext {
  readonly name: string
  /**
   * Whether a state machine is built from this log. A follower that needs deleted entries must then be sent a snapshot
   * of the machine's state.
   */
  readonly hasMachine: boolean
  readonly host: MemberHost
  readonly log: Log
  readonly raft: Raft<LogEntries>
  readonly requiredFiles: RequiredFiles
  /** The replica's background tasks. They are never cancelled: closing the replica waits until they have ended. */
  readonly background: TaskScope
  readonly notify: (notice: MemberNotice) => void
  state: MemberState = 'running'
  fault: Faulted | null = null
  /** Whether the listeners of `Replica.onChange` must be called at the end of this event-loop turn. */
  hasChanged = false
  /** The object that identifies this replica in calls to `ReplicaHost`, which schedules the replica's work. */
  readonly #key: HostedMember
  #watchers: TurnWatcher[] = noItems

  constructor(resources: MemberResources, key: HostedMember, onNotice: (notice: MemberNotice) => void) {
    this.name = resources.name
    this.hasMachine = resources.hasMachine
    this.host = resources.host
    this.log = resources.log
    this.raft = resources.raft
    this.requiredFiles = resources.requiredFiles
    this.background = new TaskScope(resources.host.clock)
    this.notify = onNotice
    this.#key = key
  }

  get isOpen(): boolean {
    return this.state === 'running' || this.state === 'closing'
  }

  /** Passes an event to the Raft core. The core's output is processed at the end of this event-loop turn. */
  step(event: Event<LogEntries>): void {
    if (!this.isOpen) return
    this.raft.step(event)
    this.markDirty()
  }

  markDirty(): void {
    this.host.markDirty(this.#key)
  }

  scheduleReady(delayMs: number): void {
    this.host.scheduleReady(this.#key, delayMs)
  }

  scheduleSync(delayMs: number): void {
    this.host.scheduleSync(this.#key, delayMs)
  }

  send(envelopes: readonly Envelope<LogEntries>[]): void {
    if (this.isOpen) for (const { to, message } of envelopes) this.host.post(this.#key, to, message)
  }

  /**
   * Calls `watcher.endTurn` at the end of each event-loop turn that processes this replica, until the call returns
   * false.
   */
  watchTurns(watcher: TurnWatcher): void {
    if (!this.#watchers.includes(watcher)) this.#watchers = withItem(this.#watchers, watcher)
  }

  endTurn(): void {
    const watchers = this.#watchers
    if (watchers.length === 0) return
    this.#watchers = noItems
    for (const watcher of watchers) if (watcher.endTurn()) this.watchTurns(watcher)
  }

  /**
   * Takes the replica offline after a disk fault. Returns the error with which to reject callers.
   * @throws `error` if it is not a disk fault
   */
  fail(error: unknown): Refused {
    if (!(error instanceof Faulted)) throw error
    if (this.fault === null) {
      this.state = 'failed'
      this.fault = error
      this.notify({ type: 'failed', fault: error })
    }
    return isOffline(this.name, this.fault)
  }

  report<Level extends EventLevel>(level: Level, event: EventName<Level>, message: string): void {
    this.host.report({ ...brokerEvent(level, event, message), replica: this.name, epoch: this.raft.epoch })
  }
}
