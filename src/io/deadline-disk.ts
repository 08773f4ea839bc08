/**
 * Turns a disk that hangs into a shortage, which the broker survives as it does a full disk. Once a synchronous call
 * is overdue (`Disk.limitWaits`), and until it has returned:
 *
 *     calls                                        outcome
 *     open, list, stat, mkdir, write, truncate     throw DiskHung. The overdue one may still take effect
 *     rename                                       throws DiskHung. The overdue one counts as done
 *     read                                         throws DiskHung, unless the page cache has the bytes
 *     remove, close, asynchronous changes, syncs   wait in a queue, and then run in their order
 *
 * No change overtakes an earlier one, so a crash leaves the files as a crash at an earlier moment would have.
 */
import { Deque } from '../base/deque.ts'
import { DiskHung, Faulted, messageOf } from '../base/errors.ts'
import { ForwardingDisk } from './forwarding-disk.ts'
import { WaitList } from './waiting.ts'
import type { Clock, Disk, File, RemoveOptions, SmallWrite, Timer, WaitLimit } from './world.ts'

/**
 * 'late': the thread pool has calls, and has completed none for a third of the deadline. 'hung': it has completed none
 * for three deadlines, or a synchronous call is overdue.
 */
export type DiskProgress = 'working' | 'late' | 'hung'

/** Time is counted in ticks, so that a pause of the whole process counts as one. */
const ticksPerDeadline = 6
const lateTicks = ticksPerDeadline / 3
const hungTicks = 3 * ticksPerDeadline
/** Beyond this length of the queue, removals are refused. Open files and waiting callers bound the other entries. */
const queuedMax = 100_000

export class DeadlineDisk extends ForwardingDisk {
  readonly #disk: Disk
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #dataDir: string
  #watch: { readonly limit: WaitLimit; readonly tickMs: number; readonly onHung: () => void } | null = null
  #timer: Timer | null = null
  /** `isAssumedDone`: whether the caller of the overdue call was told that it has succeeded. */
  #overdue: { isAssumedDone: boolean } | null = null
  readonly #queue = new Deque<() => void>()
  readonly #untilResumed = new WaitList()
  /** A change has failed after its caller was told otherwise. Like a failed sync, that is final. */
  #fault: Faulted | null = null
  #poolCalls = 0
  #ticksWithoutProgress = 0

  /** @param dataDir the directory whose asynchronous calls count as progress. An object store may be elsewhere. */
  constructor(disk: Disk, clock: Pick<Clock, 'setTimer'>, dataDir: string) {
    super(disk)
    this.#disk = disk
    this.#clock = clock
    this.#dataDir = dataDir
  }

  override get hasWaitLimit(): boolean {
    return this.#watch !== null
  }

  get progress(): DiskProgress {
    if (this.#overdue !== null || this.#ticksWithoutProgress >= hungTicks) return 'hung'
    return this.#ticksWithoutProgress >= lateTicks ? 'late' : 'working'
  }

  /** Returns `progress` as of now. Otherwise the end of an overdue call is noticed only at the next tick. */
  poll(): DiskProgress {
    const outcome = this.#overdue && this.#watch?.limit.poll()
    if (outcome && outcome !== 'running') {
      if (outcome !== 'done' && this.#overdue?.isAssumedDone === true) this.#fail(outcome)
      this.#resume()
    }
    return this.progress
  }

  /**
   * Starts to enforce the deadline. Before that, calls are forwarded to the disk without a time limit.
   * @param onHung may be called in the middle of a call to the disk
   * @param onFailure see `Disk.limitWaits`
   */
  start(deadlineMs: number, onHung: () => void, onFailure?: (cause: Error) => void): void {
    const limit = this.#disk.limitWaits?.(deadlineMs, onFailure)
    if (limit !== undefined) this.#watch = { limit, tickMs: deadlineMs / ticksPerDeadline, onHung }
  }

  /** Lifts the deadline, as soon as no call is overdue. */
  async stop(): Promise<void> {
    while (this.#overdue !== null) await this.#untilResumed.wait()
    this.#timer?.cancel()
    this.#watch?.limit.lift()
    this.#watch = null
  }

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    return new DeadlineFile(
      this.callNow('open', path, () => super.open(path, mode)),
      this,
    )
  }
  override overwrite(writes: readonly SmallWrite[]): boolean {
    return this.callNow('write', 'small files', () => super.overwrite(writes))
  }
  override mkdir(path: string): void {
    this.callNow('mkdir', path, () => super.mkdir(path))
  }
  override list(path: string): string[] {
    return this.callNow('list', path, () => super.list(path))
  }
  override stat(path: string): ReturnType<Disk['stat']> {
    return this.callNow('stat', path, () => super.stat(path))
  }

  /** A rename cannot be repeated, so its caller must not be left in doubt. */
  override rename(from: string, to: string): void {
    this.callNow('rename', from, () => this.#assumeDone(() => super.rename(from, to)))
  }

  override remove(path: string, options?: RemoveOptions): void {
    if (this.#queue.size >= queuedMax) throw new DiskHung(`remove ${path}`)
    this.callInOrder(() =>
      this.callNow('remove', path, () => this.#assumeDone(() => super.remove(path, options))),
    )
  }

  override removeFolder(path: string): Promise<void> {
    // Removing a large directory takes long on a healthy disk too, so it says nothing about progress.
    return this.changeInPool('', () => super.removeFolder(path))
  }
  override syncFolder(path: string): Promise<void> {
    return this.changeInPool(path, () => super.syncFolder(path))
  }

  // For DeadlineFile

  callNow<Value>(operation: string, path: string, call: () => Value): Value {
    if (this.#fault !== null) throw this.#fault
    if (this.#overdue !== null && operation !== 'read') throw new DiskHung(`${operation} ${path}`)
    try {
      return call()
    } catch (error) {
      if (error instanceof DiskHung) this.#becomeOverdue(false)
      throw error
    }
  }

  callInOrder(call: () => void): void {
    if (this.#overdue === null) call()
    else this.#queue.push(call)
  }

  closeFile(file: File): void {
    this.callInOrder(() => {
      file.close()
      // Closing never throws, so only the limit knows whether the call is overdue.
      if (this.#watch?.limit.poll() === 'running') this.#becomeOverdue(false)
    })
  }

  changeInPool<Value>(path: string, call: () => Promise<Value>): Promise<Value> {
    if (this.#fault !== null) return Promise.reject(this.#fault)
    if (this.#overdue === null) return this.#count(path, call())
    return new Promise((resolve) => this.#queue.push(() => resolve(this.changeInPool(path, call))))
  }

  readInPool<Value>(path: string, call: () => Promise<Value>): Promise<Value> {
    // Retries would otherwise pile up in the thread pool, each with its buffer.
    return this.progress === 'hung' ? Promise.reject(new DiskHung(`read ${path}`)) : this.#count(path, call())
  }

  #count<Value>(path: string, call: Promise<Value>): Promise<Value> {
    if (this.#watch === null || !path.startsWith(this.#dataDir)) return call
    this.#poolCalls++
    this.#scheduleTick()
    call.then(this.#onProgress, this.#onProgress)
    return call
  }

  readonly #onProgress = (): void => {
    this.#poolCalls--
    this.#ticksWithoutProgress = 0
  }

  #assumeDone(call: () => void): void {
    try {
      call()
    } catch (error) {
      if (!(error instanceof DiskHung)) throw error
      this.#becomeOverdue(true)
    }
  }

  #becomeOverdue(isAssumedDone: boolean): void {
    this.#overdue ??= { isAssumedDone }
    this.#scheduleTick()
    this.#watch?.onHung()
  }

  #scheduleTick(): void {
    if (this.#watch !== null) this.#timer ??= this.#clock.setTimer(this.#watch.tickMs, () => this.#tick())
  }

  #tick(): void {
    this.#timer = null
    if (this.#poolCalls > 0 && ++this.#ticksWithoutProgress === hungTicks) this.#watch?.onHung()
    this.poll()
    if (this.#poolCalls > 0 || this.#overdue !== null) this.#scheduleTick()
  }

  #resume(): void {
    this.#overdue = null
    while (this.#overdue === null && this.#queue.size > 0) {
      try {
        this.#queue.shift()?.()
      } catch (error) {
        if (!(error instanceof Faulted)) throw error
        this.#fail(error)
      }
    }
    this.#untilResumed.resolveAll()
  }

  /** The fault has no cause, because a reader would take EIO for a bad sector of its own file. */
  #fail(error: Error): void {
    this.#fault ??= new Faulted('disk', `a change has failed after the disk hung: ${messageOf(error)}`)
  }
}

class DeadlineFile implements File {
  readonly path: string
  readonly #file: File
  readonly #disk: DeadlineDisk

  constructor(file: File, disk: DeadlineDisk) {
    this.path = file.path
    this.#file = file
    this.#disk = disk
  }

  write(buffers: readonly Buffer[], position: number): void {
    this.#disk.callNow('write', this.path, () => this.#file.write(buffers, position))
  }
  truncate(size: number): void {
    this.#disk.callNow('truncate', this.path, () => this.#file.truncate(size))
  }
  read(into: Buffer, position: number): number {
    return this.#disk.callNow('read', this.path, () => this.#file.read(into, position))
  }
  writeAsync(buffers: readonly Buffer[], position: number): Promise<void> {
    return this.#disk.changeInPool(this.path, () => this.#file.writeAsync(buffers, position))
  }
  sync(): Promise<void> {
    return this.#disk.changeInPool(this.path, () => this.#file.sync())
  }
  writeThrough(bytes: Buffer, position: number): Promise<boolean> {
    return this.#disk.changeInPool(
      this.path,
      () => this.#file.writeThrough?.(bytes, position) ?? Promise.resolve(false),
    )
  }
  readAsync(into: Buffer, position: number): Promise<number> {
    return this.#disk.readInPool(this.path, () => this.#file.readAsync(into, position))
  }
  size(): number {
    return this.#file.size()
  }
  close(): void {
    this.#disk.closeFile(this.#file)
  }
}
