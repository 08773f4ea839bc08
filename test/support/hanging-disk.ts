/**
 * The synchronous calls of a simulated disk that can hang. Virtual time cannot pass within a call, so a call that would
 * block pauses the process instead: until the hang ends, or for as long as `limitWaits` allows.
 */
import { assert } from '../../src/base/assert.ts'
import { DiskHung, Faulted } from '../../src/base/errors.ts'
import { ForwardingDisk } from '../../src/io/forwarding-disk.ts'
import type { Disk, File, RemoveOptions, SmallWrite, WaitLimit } from '../../src/io/world.ts'

export interface HangingDevice {
  readonly isHung: () => boolean
  /** Whether the next call needs the hung device, rather than only the page cache. */
  readonly blocks: (isRead: boolean) => boolean
  /** Pauses the process until the hang ends, but for `limitMs` at most. */
  readonly block: (limitMs: number) => void
  /** Whether the next call misses its deadline although the device works. No time passes for that. */
  readonly isLate: () => boolean
}

/** The current stack, deep enough to reach from a call of the disk to the code that has a reason for it. */
export function callStack(): string {
  const limit = Error.stackTraceLimit
  Error.stackTraceLimit = 30
  const { stack = '' } = new Error()
  Error.stackTraceLimit = limit
  return stack
}

export class HangingDisk extends ForwardingDisk {
  readonly #device: HangingDevice
  #limitMs = Infinity
  /** The outcome of the overdue call. It takes effect at once, which its caller cannot tell from later. */
  #overdue: 'done' | Error | null = null

  constructor(disk: Disk, device: HangingDevice) {
    super(disk)
    this.#device = device
  }

  limitWaits(limitMs: number): WaitLimit {
    this.#limitMs = limitMs
    return {
      poll: () => {
        const outcome = this.#overdue
        if (outcome !== null && this.#device.isHung()) return 'running'
        this.#overdue = null
        return outcome ?? 'done'
      },
      lift: () => {
        this.#limitMs = Infinity
      },
    }
  }

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    if (this.#isOverdue(() => super.open(path, mode).close())) throw new DiskHung(`open ${path}`)
    const file = super.open(path, mode)
    const [write, read, truncate, close] = [
      file.write.bind(file),
      file.read.bind(file),
      file.truncate.bind(file),
      file.close.bind(file),
    ]
    file.write = (buffers, position) => this.#call(path, () => write(buffers, position))
    file.truncate = (size) => this.#call(path, () => truncate(size))
    file.close = () => void (this.#isOverdue(close) || close())
    file.read = (into, position) => {
      if (this.#overdue === null) return this.#call(path, () => read(into, position), true)
      if (this.#device.blocks(true)) throw new DiskHung(`read ${path}`)
      return read(into, position)
    }
    return file
  }
  /** As on a real disk, writes are grouped only while there is a deadline. */
  override overwrite(writes: readonly SmallWrite[]): boolean {
    if (this.#limitMs === Infinity) return false
    return this.#call('small files', () => writes.every((write) => this.#overwrite(write)))
  }
  override mkdir(path: string): void {
    this.#call(path, () => super.mkdir(path))
  }
  override list(path: string): string[] {
    return this.#call(path, () => super.list(path))
  }
  override stat(path: string): ReturnType<Disk['stat']> {
    return this.#call(path, () => super.stat(path))
  }
  override rename(from: string, to: string): void {
    this.#call(from, () => super.rename(from, to))
  }
  override remove(path: string, options?: RemoveOptions): void {
    this.#call(path, () => super.remove(path, options))
  }

  #overwrite({ path, bytes, position }: SmallWrite): boolean {
    let file: File | undefined
    try {
      file = super.open(path, 'create')
      file.write([bytes], position)
      return true
    } catch (error) {
      if (error instanceof Faulted) return false
      throw error
    } finally {
      file?.close()
    }
  }

  #call<Value>(path: string, call: () => Value, isRead = false): Value {
    if (this.#isOverdue(call, isRead)) throw new DiskHung(`use ${path}`)
    return call()
  }

  /** Makes the call if it becomes overdue, and otherwise leaves that to the caller. */
  #isOverdue(call: () => unknown, isRead = false): boolean {
    assert(this.#overdue === null, 'no call overtakes an overdue one')
    const blocks = this.#device.blocks(isRead)
    if (blocks) this.#device.block(this.#limitMs)
    if (this.#limitMs === Infinity || !(blocks || this.#device.isLate())) return false
    try {
      call()
      this.#overdue = 'done'
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#overdue = error
    }
    return true
  }
}
