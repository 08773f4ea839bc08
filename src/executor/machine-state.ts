/**
 * The state of a machine, built from its newest image and the log behind it, and the listeners to changes.
 *
 *     image ... log    changes below `applied` are in the state; those below `notified` were reported
 */
import { Faulted, Refused } from '../base/errors.ts'
import type { Steps } from '../base/steps.ts'
import type { Clock, Timer } from '../io/world.ts'
import type { Images, LogView } from '../log/log.ts'
import type { Machine } from '../machines/machine.ts'
import type { Replica } from '../replica/replica.ts'
import { readChanges } from './replay.ts'

/** Keeps a copy of the state of a machine. */
export interface StateFollower<State, Change> {
  /** Applies a committed change. Each one comes once and in order, replayed ones too. */
  apply(change: Change): void
  /**
   * Replaces the copy after an image was loaded, whose changes `apply` has not seen. The follower must copy whatever it
   * keeps of `state`.
   */
  replace(state: Readonly<State>): void
}

type ReplayedMachine<State, Change> = Pick<
  Machine<State, never, Change, never, never>,
  'name' | 'empty' | 'apply' | 'changes' | 'image'
>

interface Waiter {
  readonly offset: number
  readonly resolve: (isReached: boolean) => void
  readonly reject: (error: unknown) => void
  readonly timer: Timer
}

export class MachineState<State, Change> {
  value: State
  readonly #machine: ReplayedMachine<State, Change>
  readonly #log: LogView
  readonly #images: Images
  readonly #listeners = new Set<(change: Change, state: Readonly<State>) => void>()
  readonly #follower: StateFollower<State, Change> | undefined
  /** Callers that wait until listeners were told of every change below an offset. */
  readonly #waiting = new Set<Waiter>()
  #applied = 0
  #notified = 0
  /** The log's `resets` when the state was loaded. */
  #resets: number

  constructor(
    machine: ReplayedMachine<State, Change>,
    replica: Pick<Replica, 'log' | 'maintenance'>,
    follower: StateFollower<State, Change> | undefined,
  ) {
    this.#machine = machine
    this.#log = replica.log
    this.#resets = replica.log.resets
    this.#images = replica.maintenance.images
    this.#follower = follower
    this.value = machine.empty()
  }

  /** The state holds every committed change below this offset. */
  get applied(): number {
    return this.#applied
  }

  /**
   * Whether the log was replaced, so that only an image can advance the state. After a restore, the new log may begin
   * exactly at `applied`, and follow different changes.
   */
  get isBehindLog(): boolean {
    return this.#applied < this.#log.start || this.#resets !== this.#log.resets
  }

  onApplied(listener: (change: Change, state: Readonly<State>) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Starts over from the newest image, or from the empty state when the log begins at offset 0. Returns the size
   * of the image.
   * @throws Faulted
   */
  *load(): Steps<number> {
    const { start, end, directory, resets } = this.#log
    const image = this.#images.newest(this.#log)
    // The image lies above the end of the log if the log has no other one. Its content is committed, so it is used.
    const offset = image?.offset ?? 0
    if (offset < start) {
      const found = image === null ? 'there is no image' : `the newest image ends at offset ${offset}`
      throw new Faulted(
        'bytes',
        `load ${this.#machine.name} from ${directory}: the log holds offsets ${start} to ${end}, and ${found}`,
      )
    }
    const codec = this.#machine.image
    // Releases the old state first, so that a large one is not in memory twice.
    this.value = this.#machine.empty()
    if (image !== null) {
      this.value = codec.decodeInSteps ? yield* codec.decodeInSteps(image.image) : codec.decode(image.image)
    }
    this.#applied = offset
    const isReplaced = resets !== this.#resets
    this.#resets = resets
    if (offset > this.#notified || isReplaced) {
      this.#notified = offset
      this.#follower?.replace(this.value)
      this.#resolveWaiting()
    }
    return image?.image.length ?? 0
  }

  encode(): Buffer | Steps<Buffer> {
    const { image } = this.#machine
    return image.encodeInSteps?.(this.value) ?? image.encode(this.value)
  }

  /**
   * Resolves with true once listeners were told of every change below `offset`, or with false after `timeoutMs`.
   * Rejects with the error given to `rejectAll`.
   */
  whenNotified(offset: number, clock: Pick<Clock, 'setTimer'>, timeoutMs: number): Promise<boolean> {
    if (offset <= this.#notified) return Promise.resolve(true)
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(timeoutMs, () => this.#dequeue(waiter).resolve(false))
      const waiter: Waiter = { offset, resolve, reject, timer }
      this.#waiting.add(waiter)
    })
  }

  rejectAll(error: unknown): void {
    for (const waiter of this.#waiting) this.#dequeue(waiter).reject(error)
  }

  /**
   * Applies the next committed changes, all of them below `boundOffset`; returns how many.
   * @throws Faulted
   */
  async replay(boundOffset: number): Promise<{ changes: number; bytes: number }> {
    const { changes } = this.#machine
    const read = await readChanges(this.#log, this.#applied, boundOffset, (key, value) =>
      changes.decode(key, value),
    ).catch((error: unknown) => {
      // The log was replaced during the read.
      if (error instanceof Refused && this.isBehindLog) return null
      throw error
    })
    if (read === null || this.isBehindLog) return { changes: 0, bytes: 0 }
    for (const { offset, change } of read.changes) {
      this.#machine.apply(this.value, change)
      this.#notify(offset, change)
    }
    this.#applied = read.nextOffset
    this.#resolveWaiting()
    return { changes: read.changes.length, bytes: read.bytes }
  }

  /** Notifies listeners that `changes`, which the state already holds and which end at `endOffset`, are committed. */
  committed(changes: readonly Change[], endOffset: number): void {
    let offset = endOffset - changes.length
    this.#applied = endOffset
    for (const change of changes) this.#notify(offset++, change)
    this.#resolveWaiting()
  }

  #resolveWaiting(): void {
    this.#notified = Math.max(this.#notified, this.#applied)
    for (const waiter of this.#waiting)
      if (waiter.offset <= this.#notified) this.#dequeue(waiter).resolve(true)
  }

  #dequeue(waiter: Waiter): Waiter {
    this.#waiting.delete(waiter)
    waiter.timer.cancel()
    return waiter
  }

  /**
   * Tells the follower and the listeners of a change, unless they have seen it: the state may have been reloaded from
   * an image below `notified`.
   */
  #notify(offset: number, change: Change): void {
    if (offset < this.#notified) return
    this.#notified = offset + 1
    this.#follower?.apply(change)
    for (const listener of this.#listeners) listener(change, this.value)
  }
}
