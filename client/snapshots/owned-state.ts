/**
 * The state of one partition, from its assignment to its revocation.
 *
 * A state is restored together with its position, and saved only while it contains exactly the records below the
 * reader's position. Every snapshot is therefore right, whoever saves it and however late, and saves need no fencing:
 * the worst that a former owner can do is to delete records, which makes the present one restore that snapshot.
 */
import { CancellationScope } from '../base/cancellation-scope.ts'
import { describeValue } from '../base/describe-value.ts'
import { Aborted, asKafkaError, InvalidArgument } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ManagedState, StateHost, StateReader } from '../consumer/managed-state.ts'
import type { SnapshotContent } from './content-chunks.ts'

/** Where the states of one partition come from, and where they go. */
export interface StateStore {
  load(
    cluster: Cluster,
  ): Promise<{ readonly value: object; readonly offset: number; readonly isMigrated: boolean }>
  /** Absent without a group. */
  readonly saving: StateSaving | undefined
}

export interface StateSaving {
  readonly intervalMs: number
  serialize(value: object): SnapshotContent | Promise<SnapshotContent>
  store(offset: number, content: SnapshotContent, signal: AbortSignal): Promise<unknown>
  /** Rejects if a record that the state has got may belong in another one. */
  confirm(cluster: Cluster): Promise<void>
}

type Phase =
  | { readonly name: 'absent' }
  | { readonly name: 'current'; readonly value: object; savedOffset: number }
  /** The application may still look at the value. */
  | { readonly name: 'discarded'; readonly value: object }

/** The longest pause between two checks of whether the application has finished its records. */
const finishCheckMsMax = 100

/** The next save may succeed after these refusals: another one has overlapped this one, or has overtaken it. */
const transientCodes = new Set<string>(['INVALID_RECORD', 'OFFSET_OUT_OF_RANGE'])

export class OwnedState implements ManagedState {
  readonly #reader: StateReader
  readonly #host: StateHost
  readonly #store: StateStore
  /** Ends with the assignment. */
  readonly #cluster: Cluster
  readonly #released = new AbortController()
  #phase: Phase = { name: 'absent' }
  /** A save waits for the records in progress, or reads the state. */
  #isPaused = false
  /** Settles after the saves that have been started, which run one at a time. */
  #saved: Promise<void> = Promise.resolve()

  constructor(reader: StateReader, host: StateHost, store: StateStore) {
    this.#reader = reader
    this.#host = host
    this.#store = store
    const scope = new CancellationScope(host.cluster.clock)
    this.#cluster = host.cluster.within(scope)
    scope.onCancel(host.cluster.scope.onCancel((reason) => scope.cancel(reason)))
    scope.onCancel((reason) => this.#released.abort(reason))
    // The first save comes at a random time, so that the partitions do not all save at once.
    if (store.saving !== undefined)
      this.#scheduleSave(store.saving, 1 - host.cluster.settings.transport.random.float() / 2)
  }

  get value(): object | undefined {
    return this.#phase.name === 'absent' ? undefined : this.#phase.value
  }

  /** Undefined as soon as the partition may have another owner. */
  get ownedValue(): object | undefined {
    return this.#reader.isRevoked ? undefined : this.value
  }

  get isHeld(): boolean {
    return this.#isPaused || this.#phase.name !== 'current'
  }

  async restore(): Promise<number> {
    const { scope } = this.#cluster
    this.#phase = { name: 'absent' }
    try {
      const { value, offset, isMigrated } = await scope.race(this.#store.load(this.#cluster))
      // A converted state is saved even without new records, because the earlier version holds the log until then.
      this.#phase = { name: 'current', value, savedOffset: isMigrated ? -1 : offset }
      return offset
    } catch (error) {
      // Nobody reads a released partition, and its error must not stop the others.
      if (scope.isCancelled) return 0
      throw error
    }
  }

  discard(): void {
    if (this.#phase.name === 'current') this.#phase = { name: 'discarded', value: this.#phase.value }
  }

  resume(): void {
    if (this.#phase.name === 'discarded') this.restart()
  }

  /** Drops the state and the position, so that the fetcher restores both. */
  restart(): void {
    this.#phase = { name: 'absent' }
    this.#reader.seek('beginning')
    this.#host.wake()
  }

  saveLast(): Promise<void> {
    const { saving } = this.#store
    if (saving === undefined || this.#reader.isLost || this.#isBusy()) return Promise.resolve()
    return this.#enqueueSave(saving)
  }

  release(): void {
    // The states of a closed consumer stay readable.
    if (this.#reader.isRevoked) this.#phase = { name: 'absent' }
    this.#cluster.scope.cancel(new Aborted(`the state of ${this.#reader.name}`, undefined))
  }

  #scheduleSave(saving: StateSaving, fraction = 1): void {
    const timer = this.#cluster.scope.setTimer(saving.intervalMs * fraction, () => {
      void this.#enqueueSave(saving).then(() => this.#scheduleSave(saving))
    })
    timer.setAwaited?.(false)
  }

  #enqueueSave(saving: StateSaving): Promise<void> {
    this.#saved = this.#saved.then(() => this.#save(saving)).catch((cause) => this.#saveFailed(cause))
    return this.#saved
  }

  async #save(saving: StateSaving): Promise<void> {
    const { scope, settings } = this.#cluster
    const [phase, reader] = [this.#phase, this.#reader]
    if (phase.name !== 'current' || reader.delivered <= phase.savedOffset) return
    this.#isPaused = true
    try {
      for (let ms = 1; this.#isBusy(); ms = Math.min(2 * ms, finishCheckMsMax)) await scope.sleep(ms)
      // The broker that has confirmed the last records may not have heard of added partitions yet.
      await saving.confirm(this.#cluster)
      const offset = reader.processed
      // A record that was delivered and not processed has been abandoned, perhaps after it had changed the state.
      if (this.#phase !== phase || offset !== reader.delivered || reader.isLost || scope.isCancelled) return
      const serialized = Promise.resolve(saving.serialize(phase.value))
      const content = await scope.withTimeout(serialized, settings.callTimeoutMs, 'the function save')
      const stored = saving.store(offset, content, this.#released.signal)
      // Content in memory has been copied, while a stream still reads the state.
      if (typeof content === 'string' || content instanceof Uint8Array) this.#unpause()
      await stored.catch((cause: unknown) => {
        // Another member has saved this state, or a later one.
        if (asKafkaError(cause).code !== 'DUPLICATE_RESOURCE') throw cause
      })
      phase.savedOffset = offset
    } finally {
      this.#unpause()
    }
  }

  #isBusy(): boolean {
    return this.#host.hasUnfinished(this.#reader)
  }

  #unpause(): void {
    this.#isPaused = false
    this.#host.wake()
  }

  #saveFailed(cause: unknown): void {
    if (this.#cluster.scope.isCancelled) return
    const error = asKafkaError(cause)
    const { topic, partition, name } = this.#reader
    this.#cluster.settings.logger.warn(
      { code: error.code, topic, partition },
      `consumer: could not save the snapshot of ${name}: ${error.message}`,
    )
    if (!error.retriable && !transientCodes.has(error.code)) this.#host.fail(error)
  }
}

/** Returns a check that refuses a state which may contain something already, as a shared or reused one does. */
export function newStateCheck(): (source: string, value: unknown) => object {
  const seen = new WeakSet<object>()
  return (source, value) => {
    if (typeof value !== 'object' || value === null)
      throw new InvalidArgument(
        `${source} must return the state as an object that records can change, such as { total: 0 }, not ${describeValue(value)}`,
      )
    if (seen.has(value))
      throw new InvalidArgument(
        `${source} must return a new object each time, and not one that was a state before`,
      )
    seen.add(value)
    return value
  }
}
