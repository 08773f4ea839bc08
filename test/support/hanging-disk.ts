/**
 * The synchronous calls of a simulated disk that can hang. Virtual time cannot pass within a call, so a call that would
 * block pauses the process instead: until the hang ends, or for as long as `limitWaits` allows.
 */
import { assert } from '../../src/base/assert.ts'
import { DiskHung, Faulted } from '../../src/base/errors.ts'
import { ForwardingDisk } from '../../src/io/forwarding-disk.ts'
import type { Disk, File, WaitLimit } from '../../src/io/world.ts'

export interface HangingDevice {
  readonly isHung: () => boolean
  /** Whether the next call needs the hung device, rather than only the page cache. */
  readonly blocks: (isRead: boolean) => boolean
  /** Pauses the process until the hang ends, but for `limitMs` at most. */
  readonly block: (limitMs: number) => void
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
      if (!this.#device.blocks(true)) return read(into, position)
      if (this.#overdue !== null) throw new DiskHung(`read ${path}`)
      return this.#call(path, () => read(into, position))
    }
    return file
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
  override remove(path: string): void {
    this.#call(path, () => super.remove(path))
  }

  #call<Value>(path: string, call: () => Value): Value {
    if (this.#isOverdue(call)) throw new DiskHung(`use ${path}`)
    return call()
  }

  /** Makes the call if it becomes overdue, and otherwise leaves that to the caller. */
  #isOverdue(call: () => unknown): boolean {
    assert(this.#overdue === null, 'no call overtakes an overdue one')
    if (!this.#device.blocks(false)) return false
    this.#device.block(this.#limitMs)
    if (this.#limitMs === Infinity) return false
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
