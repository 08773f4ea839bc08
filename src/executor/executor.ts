/**
 * Runs a machine (src/machines/machine.ts) on a replica: decides, applies, replicates. A reply leaves when
 * everything that its decision saw is committed.
 *
 *     loading ---> following ---> serving        following: applies committed changes
 *        ^             ^             |           serving: decides; the state runs ahead of the commit
 *        |             |-------------|  leadership lost, and every change was committed
 *        |---------------------------|  leadership lost or a proposal refused, and the state ran ahead
 *
 * The decisions of one turn share one record batch. A decision without changes waits until the changes before
 * it are committed, because its reply may depend on them and they may yet be undone. Its reply leaves at once only when
 * no change is pending.
 *
 * An image is the state at a committed offset, so it can only be taken when no change is pending. Under
 * constant load that never happens by itself: when an image is due, new commands are held until the pending
 * changes are committed (one sync, about a millisecond), the image is encoded, and the commands go on.
 */

import type { ErrorName } from '../base/error-codes.ts'
import { type Faulted, messageOf, OutOfResources, Refused } from '../base/errors.ts'
import { type BrokerEvent, brokerEvent, type EventLevel, type EventName } from '../base/event.ts'
import type { StateKind } from '../config/heap-shares.ts'
import type { MemoryUse } from '../config/memory-budget.ts'
import { WaitList } from '../io/waiting.ts'
import type { Clock } from '../io/world.ts'
import { type EncodedChange, encodeDecision } from '../machines/encoded-decision.ts'
import type { Growth } from '../machines/footprint.ts'
import type { Machine, Now, Token } from '../machines/machine.ts'
import { Diverged } from '../replica/diverged.ts'
import type { Replica } from '../replica/replica.ts'
import { Callers } from './callers.ts'
import { ChangeBatch } from './change-batch.ts'
import { type ImageSettings, ImageWriter } from './image-writer.ts'
import { LazyTimer } from './lazy-timer.ts'
import { MachineState, type StateFollower } from './machine-state.ts'
import { MemoryRepair } from './memory-repair.ts'
import { PendingEvents } from './pending-events.ts'
import { StateLimits } from './state-limits.ts'
import { StateSizes } from './state-sizes.ts'
import { runInTurns } from './steps.ts'

export interface ExecutorSettings extends ImageSettings {
  /** The limit for callers that wait for a reply at the same time. Further commands are refused. */
  readonly commandsPendingMax: number
  /** The heap in bytes that each kind of the machine's state may use. Default: no limit. */
  readonly bytesMaxOf?: (kind: StateKind) => number
}

export interface ExecutorOptions<
  State,
  Command extends { type: string },
  Change,
  Volatile,
  Replies extends Record<string, unknown>,
> {
  readonly machine: Machine<State, Command, Change, Volatile, Replies>
  readonly replica: Replica
  readonly clock: Clock
  readonly settings: ExecutorSettings
  /**
   * The error code when this member cannot serve: it does not lead, it lost leadership before the commit, or its disk
   * has failed. Kafka's coordinators and controller use one code for all three, on which clients look up the leader and
   * retry.
   */
  readonly notLeader: ErrorName
  /**
   * The error code when leadership was lost before the commit, so that the command may yet take
   * effect. Default: `notLeader`.
   */
  readonly outcomeOpen?: ErrorName
  /** Receives every committed change, from the first one on. */
  readonly follower?: StateFollower<State, Change>
  /** Called when this member leads and begins to decide commands. */
  readonly onServing?: () => void
  /** Called within each decision that would add to the state, before the limits admit or refuse it. */
  readonly onGrowth?: (growth: Growth) => void
  /** Called when the executor stops for good: the disk failed, or the state cannot be built from image and log. */
  readonly onFailed?: (cause: unknown) => void
  readonly onEvent: (event: BrokerEvent) => void
}

/** A batch of changes is proposed early when it reaches this size. A decision is never split. */
const batchBytesTarget = 262_144
const limitEventIntervalMs = 3_600_000
/** The token of commands that the executor itself runs: no caller waits for their reply. */
const noCaller: Token = 0

export class Executor<
  State,
  Command extends { type: string },
  Change,
  Volatile,
  Replies extends Record<string, unknown>,
> {
  readonly #options: ExecutorOptions<State, Command, Change, Volatile, Replies>
  readonly #machine: Machine<State, Command, Change, Volatile, Replies>
  readonly #replica: Replica
  readonly #state: MachineState<State, Change>
  readonly #images: ImageWriter
  readonly #sizes = new StateSizes()
  readonly #limits: StateLimits
  #limitReportedMs = Number.NEGATIVE_INFINITY
  readonly #callers = new Callers<Replies[keyof Replies]>()
  readonly #events: PendingEvents
  readonly #timer: LazyTimer
  readonly #unsubscribe: () => void
  #phase: 'loading' | 'following' | 'serving' | 'failed' | 'closed' = 'loading'
  #failure: unknown = null
  #repair: MemoryRepair | null = null
  /** While serving: the epoch, and the end offset of the last proposal. */
  #epoch = -1
  #proposedEnd = 0
  /** Rises whenever serving stops, so that a commit that was awaited across a stop is ignored. */
  #stopCount = 0
  /** The changes of this turn that are applied and not yet proposed. */
  #batch: ChangeBatch<Change, Replies[keyof Replies]> | null = null
  #isEndOfTurnScheduled = false
  /** Commands that arrived while an image waits for the pending commits. */
  #held: { command: Command; token: Token }[] = []
  #isHolding = false
  #isCatchingUp = false
  readonly #opening = new WaitList()
  readonly #untilReady = new WaitList()

  /**
   * Loads the newest image and replays the committed log. On the member that leads, resolves
   * when the executor serves.
   * @throws Faulted when image and log together do not give the state
   */
  static async open<
    State,
    Command extends { type: string },
    Change,
    Volatile,
    Replies extends Record<string, unknown>,
  >(
    options: ExecutorOptions<State, Command, Change, Volatile, Replies>,
  ): Promise<Executor<State, Command, Change, Volatile, Replies>> {
    const executor = new Executor(options)
    const opened = executor.#opening.wait()
    executor.#catchUp()
    await opened
    return executor
  }

  private constructor(options: ExecutorOptions<State, Command, Change, Volatile, Replies>) {
    const { machine, replica, settings } = options
    this.#options = options
    this.#machine = machine
    this.#replica = replica
    this.#state = new MachineState(machine, replica, options.follower)
    this.#images = new ImageWriter(settings, replica, options.clock)
    this.#limits = new StateLimits(settings.bytesMaxOf ?? (() => Number.POSITIVE_INFINITY))
    this.#events = new PendingEvents(replica.log, options.onEvent)
    this.#timer = new LazyTimer(options.clock, () => (this.isReady ? this.#timerFired() : this.#catchUp()))
    this.#unsubscribe = replica.onChange(() => this.#replicaChanged())
  }

  /** This member leads and its state is complete: commands are decided. */
  get isReady(): boolean {
    return this.#phase === 'serving'
  }

  /** What one kind of state takes, on a leader or a follower. */
  memoryUse(kind: StateKind): MemoryUse {
    const { clock, settings } = this.#options
    const measure = (): number => this.#machine.footprint?.measure(this.#state.value, kind) ?? 0
    return {
      bytes: this.#sizes.of(kind, clock.monotonic(), measure),
      bytesMax: settings.bytesMaxOf?.(kind) ?? Infinity,
    }
  }

  /** Why the executor neither serves nor follows any more; null unless it has failed. */
  get failure(): unknown {
    return this.#failure
  }

  /** Resolves when `isReady`; rejects when the executor is closed or has failed. */
  async whenReady(): Promise<void> {
    if (this.#phase === 'serving') return
    if (this.#isOver) throw this.#refusal()
    await this.#untilReady.wait()
  }

  /**
   * Decides, replicates, and resolves with the machine's reply, which may come from a later decision.
   * @throws Refused as the machine decides; `notLeader`; COORDINATOR_LOAD_IN_PROGRESS while the state is
   *   being loaded, and when `commandsPendingMax` callers are waiting
   */
  execute<T extends keyof Replies & string>(command: Extract<Command, { type: T }>): Promise<Replies[T]> {
    return new Promise<Replies[T]>((resolve, reject) => {
      if (this.#phase !== 'serving') return reject(this.#refusal())
      const { size } = this.#callers
      if (size >= this.#options.settings.commandsPendingMax)
        return reject(
          new Refused('COORDINATOR_LOAD_IN_PROGRESS', `${size} commands are waiting, which is the limit`),
        )
      const token = this.#callers.add({ resolve: (reply) => resolve(reply as Replies[T]), reject })
      this.#decideOrHold(command, token)
    })
  }

  /**
   * Reads the leader's state, which may hold changes that are not committed yet; a reader that must not see
   * those executes a command instead. `read` must not keep a reference to the state.
   * @throws Refused as `execute`
   */
  query<T>(read: (state: Readonly<State>) => T): T {
    if (this.#phase !== 'serving') throw this.#refusal()
    return read(this.#state.value)
  }

  /** From now on, replaces a damaged log or image by an image of the state in memory. `onRepair` reports that. */
  repairFromMemory(onRepair: (fault: Faulted) => void): void {
    if (this.#isOver) return
    const { replica, clock } = this.#options
    this.#repair = new MemoryRepair({ replica, clock, requestImage: () => this.requestImage(), onRepair })
  }

  /** Writes an image of the state in memory soon, which replaces the present log and image. */
  requestImage(): void {
    this.#images.request()
    if (!this.#isCatchingUp) this.#maybeTakeImage()
  }

  /**
   * `listener` gets every committed change once and in order, replayed ones too, but none that an image
   * holds. On a leader, `state` may include later changes. Returns the unsubscriber.
   */
  onApplied(listener: (change: Change, state: Readonly<State>) => void): () => void {
    return this.#state.onApplied(listener)
  }

  /**
   * Resolves with true once all changes below `offset` are committed and applied, or with false after `timeoutMs`.
   * Rejects when the executor ends.
   */
  async whenApplied(offset: number, timeoutMs: number): Promise<boolean> {
    if (this.#isOver) throw this.#refusal()
    return await this.#state.whenNotified(offset, this.#options.clock, timeoutMs)
  }

  /** Refuses all waiting callers. The replica stays open. */
  close(): void {
    if (this.#phase === 'closed') return
    this.#stopServing('closed')
    this.#unsubscribe()
    this.#settleWaiting()
  }

  get #isOver(): boolean {
    return this.#phase === 'failed' || this.#phase === 'closed'
  }

  /** A leader that lacks replicas could confirm no decision, so it runs no commands and no timers. */
  get #mayServe(): boolean {
    return this.#replica.isReady && !this.#replica.lacksReplicas
  }

  #now(): Now {
    return this.#timer.now()
  }

  #refusal(): Refused {
    const { notLeader: code } = this.#options
    const { name, isReady, lacksReplicas } = this.#replica
    if (this.#phase === 'closed') return new Refused(code, 'this broker is closing')
    if (this.#phase === 'failed')
      return new Refused(code, `'${name}' is offline: ${messageOf(this.#failure)}`)
    if (!isReady) return new Refused(code, 'this broker is not the leader')
    if (lacksReplicas)
      return new Refused('COORDINATOR_NOT_AVAILABLE', `no majority of the replicas of '${name}' is in sync`)
    return new Refused('COORDINATOR_LOAD_IN_PROGRESS', `the state of '${name}' is being loaded`)
  }

  #decideOrHold(command: Command, token: Token): void {
    if (this.#isHolding) this.#held.push({ command, token })
    else this.#decide(command, token)
  }

  #decide(command: Command, token: Token): void {
    const now = this.#now()
    const machine = this.#machine
    let decision: ReturnType<typeof machine.decide>
    let encoded: EncodedChange<Change>[]
    try {
      decision = machine.decide(this.#state.value, command, now, token)
      encoded = encodeDecision(machine, decision)
      if (decision.changes.length + decision.volatile.length > 0) this.#admit(command, decision.changes, now)
    } catch (error) {
      // Reject only this caller: `decide` only reads, so the state is intact. Without a caller the executor fails.
      if (token === noCaller) this.#fail(error)
      else this.#callers.reject(token, error)
      return
    }
    this.#batch ??= new ChangeBatch()
    const batch = this.#batch
    try {
      for (const record of encoded) batch.add(record, now.wallMs)
      if (encoded.length > 0 && machine.eventsOf !== undefined)
        batch.events.push(...machine.eventsOf(this.#state.value, command, decision.changes))
      for (const change of decision.changes) machine.apply(this.#state.value, change)
      for (const change of decision.volatile) machine.applyVolatile(this.#state.value, change, now)
    } catch (error) {
      this.#fail(error)
      return
    }
    if (batch.bytes === 0 && this.#proposedEnd <= this.#replica.replicatedEnd) {
      for (const reply of decision.replies) this.#callers.reply(reply)
    } else batch.replies.push(...decision.replies)
    if (batch.bytes >= batchBytesTarget) this.#propose()
    if (this.#isEndOfTurnScheduled) return
    this.#isEndOfTurnScheduled = true
    this.#replica.atEndOfTurn(() => this.#endTurn())
  }

  /** @throws Refused POLICY_VIOLATION when the state would outgrow its share of the heap */
  #admit(command: Command, changes: readonly Change[], { monotonicMs }: Now): void {
    const { footprint } = this.#machine
    const state = this.#state.value
    const growth = footprint?.growth(state, command, changes, this.#limits.bytesMaxOf) ?? null
    if (footprint === undefined || growth === null) return
    this.#options.onGrowth?.(growth)
    const { kind } = growth
    const measure = (bytesMax: number) =>
      footprint.measureCharged?.(state, kind, bytesMax) ?? footprint.measure(state, kind)
    const refused = this.#limits.admit(growth, monotonicMs, measure)
    if (refused === null) return
    if (monotonicMs - this.#limitReportedMs >= limitEventIntervalMs) {
      this.#limitReportedMs = monotonicMs
      this.#event('warn', 'memory.limit', `requests are rejected, because ${refused.detail}`)
    }
    throw refused
  }

  #endTurn(): void {
    this.#isEndOfTurnScheduled = false
    if (this.#phase !== 'serving') return
    this.#propose()
    this.#maybeTakeImage()
    this.#setTimer()
  }

  /** Appends the changes since the last proposal to the log. Their replies wait for the commit. */
  #propose(): void {
    const batch = this.#batch
    if (batch === null || this.#phase !== 'serving') return
    this.#batch = null
    const records = batch.build()
    try {
      if (records !== null) this.#proposedEnd = this.#replica.propose(records).endOffset
    } catch (error) {
      if (error instanceof Refused) {
        this.#stopServing('loading')
        this.#timer.retry('refusal')
      } else this.#fail(error)
      return
    }
    const stopCount = this.#stopCount
    const end = this.#proposedEnd
    this.#events.add({ epoch: this.#epoch, endOffset: end, events: batch.events })
    this.#replica.onCommitted(end, this.#epoch, (refused) => {
      if (stopCount !== this.#stopCount) return
      if (refused === null) this.#committed(batch, end, records?.length ?? 0)
      else this.#resign()
    })
  }

  #committed(batch: ChangeBatch<Change, Replies[keyof Replies]>, end: number, bytes: number): void {
    this.#events.committed(end)
    this.#state.committed(batch.changes, end)
    for (const reply of batch.replies) this.#callers.reply(reply)
    this.#images.countCommitted(batch.changes.length, bytes)
    this.#maybeTakeImage()
  }

  #setTimer(): void {
    if (this.#phase === 'serving') this.#timer.set(this.#machine.deadline(this.#state.value))
  }

  #timerFired(): void {
    const isDue = this.#machine.deadline(this.#state.value) <= this.#options.clock.monotonic()
    if (isDue && !this.#isHolding) this.#decide(this.#machine.onDeadline(), noCaller)
    this.#setTimer()
  }

  /** Stops serving after a loss of leadership or a refused proposal. Reloads a state that has uncommitted changes. */
  #resign(into: 'loading' | 'following' = this.#isAhead ? 'loading' : 'following'): void {
    if (this.#phase !== 'serving') return
    this.#stopServing(into)
    this.#catchUp()
  }

  get #isAhead(): boolean {
    return this.#proposedEnd > this.#state.applied || (this.#batch?.changes.length ?? 0) > 0
  }

  #stopServing(into: 'loading' | 'following' | 'failed' | 'closed'): void {
    const wasServing = this.#phase === 'serving'
    this.#phase = into
    this.#timer.cancel()
    if (this.#isOver) {
      this.#images.close()
      this.#repair?.close()
    }
    if (!wasServing) return
    this.#stopCount++
    this.#batch = null
    this.#held = []
    this.#isHolding = false
    if (into !== 'failed') this.#machine.onResign(this.#state.value)
    // The next leader may yet commit the commands, or not: this member cannot know.
    const code = this.#options.outcomeOpen ?? this.#options.notLeader
    this.#callers.rejectAll(
      new Refused(code, 'leadership was lost before the commit; the command may yet take effect'),
    )
  }

  #replicaChanged(): void {
    const { fault, epoch } = this.#replica
    if (fault !== null) this.#fail(fault)
    else if (this.#phase !== 'serving') this.#catchUp()
    else if (!this.#mayServe || epoch !== this.#epoch) this.#resign()
  }

  #catchUp(): void {
    if (this.#isCatchingUp || this.#isOver) return
    this.#isCatchingUp = true
    this.#replay().then(
      () => this.#settleWaiting(),
      (error: unknown) =>
        error instanceof OutOfResources && !this.#isOver ? this.#timer.retry('shortage') : this.#fail(error),
    )
  }

  /** Loads an image where needed, applies the committed log, and starts to serve if this member leads. */
  async #replay(): Promise<void> {
    try {
      while (this.#phase === 'loading' || this.#phase === 'following') {
        if (this.#phase === 'loading' || this.#state.isBehindLog) {
          const bytes = await runInTurns(this.#state.load(), this.#options.clock, () => this.#isOver)
          if (bytes === null || this.#isOver) return
          this.#images.imageLoaded(bytes)
          this.#replica.retainFrom(this.#state.applied)
          this.#phase = 'following'
        }
        const { highWatermark, log } = this.#replica
        if (this.#state.applied < highWatermark) {
          const { changes, bytes } = await this.#state.replay(highWatermark)
          this.#events.committed(this.#state.applied)
          this.#images.countCommitted(changes, bytes)
        } else {
          if (this.#mayServe && this.#state.applied >= log.end) this.#startServing()
          else this.#maybeTakeImage()
          return
        }
      }
    } finally {
      // Clear the flag synchronously with the last check of the high watermark, so that a later advance starts a new
      // catch-up.
      this.#isCatchingUp = false
    }
  }

  #startServing(): void {
    const { applied } = this.#state
    this.#phase = 'serving'
    this.#epoch = this.#replica.epoch
    this.#proposedEnd = applied
    this.#limits.reset()
    this.#machine.onLead(this.#state.value, this.#now())
    this.#event('debug', 'machine.loaded', `serves from offset ${applied} in epoch ${this.#epoch}`)
    this.#untilReady.resolveAll()
    this.#options.onServing?.()
    this.#maybeTakeImage()
    this.#setTimer()
  }

  /**
   * Settles `open` once the executor serves, follows, closes or fails. In the last two cases it also rejects the
   * callers of `whenReady` and `whenApplied`.
   */
  #settleWaiting(): void {
    const { role, fault, lacksReplicas } = this.#replica
    if (this.#phase === 'failed') this.#opening.rejectAll(this.#failure)
    else if (
      this.#isOver ||
      this.#phase === 'serving' ||
      role !== 'leader' ||
      lacksReplicas ||
      fault !== null
    ) {
      this.#opening.resolveAll()
    }
    if (!this.#isOver) return
    this.#untilReady.rejectAll(this.#refusal())
    this.#state.rejectAll(this.#refusal())
  }

  #maybeTakeImage(): void {
    const isServing = this.#phase === 'serving'
    const isDue = this.#images.isDue && (isServing || this.#phase === 'following') && !this.#state.isBehindLog
    // An image can cease to be due while commands are held for it, as when a shortage of disk space ends.
    if (!isDue && !this.#isHolding) return
    if (isDue && isServing && (this.#isAhead || this.#batch !== null)) {
      this.#isHolding = true
      return
    }
    if (isDue && this.#images.isDurable(this.#state.applied)) void this.#writeImage(this.#state.applied)
    this.#isHolding = false
    for (const { command, token } of this.#held.splice(0)) this.#decideOrHold(command, token)
  }

  async #writeImage(offset: number): Promise<void> {
    const outcome = await this.#images.write(offset, this.#state.encode())
    if (outcome === true) await this.#images.trimLog(offset, this.#phase === 'serving')
    else if (outcome)
      this.#event('warn', 'machine.image.failed', `no image, so the log is kept: ${outcome.message}`)
  }

  #fail(error: unknown): void {
    if (this.#isOver) return
    this.#failure = error
    this.#stopServing('failed')
    if (!(error instanceof Diverged))
      this.#event('error', 'machine.failed', `stopped serving: ${messageOf(error)}`)
    this.#settleWaiting()
    this.#options.onFailed?.(error)
  }

  #event<Level extends EventLevel>(level: Level, event: EventName<Level>, message: string): void {
    const { name } = this.#replica
    this.#options.onEvent({
      ...brokerEvent(level, event, message),
      replica: name,
      machine: this.#machine.name,
    })
  }
}
