/**
 * Stores the high watermarks of a broker's replicas a few seconds after they have advanced. Many files are written
 * together, because each disk call waits for another thread (`Disk.limitWaits`), which costs far more than a small write.
 */
import { Faulted } from '../base/errors.ts'
import { TaskScope } from '../io/task-scope.ts'
import type { Clock, Disk } from '../io/world.ts'
import type { WatermarkFile } from './watermark-file.ts'

/** The latest high watermark of one replica. */
export interface Watermark {
  readonly file: WatermarkFile
  readonly replica: { readonly isOpen: boolean; fail(error: unknown): void }
  position: number
}

interface WriterWorld {
  readonly clock: Pick<Clock, 'monotonic' | 'setTimer'>
  readonly disk: Pick<Disk, 'overwrite'>
}

const intervalMs = 5000
const groupSizeMax = 32
/** A group is sized to take this long at most, because it blocks the event loop and has the deadline of one disk call. */
const groupTargetMs = 20

export class WatermarkWriter {
  readonly #clock: WriterWorld['clock']
  readonly #disk: WriterWorld['disk']
  readonly #scope: TaskScope
  readonly #due = new Set<Watermark>()
  #isRunning = false

  constructor({ clock, disk }: WriterWorld) {
    this.#clock = clock
    this.#disk = disk
    this.#scope = new TaskScope(clock)
  }

  storeLater(watermark: Watermark): void {
    if (!isUnstored(watermark)) return
    this.#due.add(watermark)
    if (!this.#isRunning) this.#scheduleRound()
  }

  close(): void {
    this.#scope.cancel()
  }

  #scheduleRound(): void {
    this.#isRunning = this.#due.size > 0
    if (this.#isRunning) this.#scope.setTimer(intervalMs, () => this.#beginRound())
  }

  /** A round begins with a single file, which shows how fast the disk is now. */
  #beginRound(): void {
    const round = [...this.#due]
    this.#due.clear()
    this.#continueRound(round, 1)
  }

  #continueRound(rest: Watermark[], groupSize: number): void {
    const group = rest.splice(-groupSize).filter(isUnstored)
    const nextSize = group.length === 0 ? groupSize : groupSizeFor(this.#store(group) / group.length)
    if (rest.length > 0) this.#scope.setTimer(0, () => this.#continueRound(rest, nextSize))
    else this.#scheduleRound()
  }

  /** Returns how long the writes took, in ms. */
  #store(group: readonly Watermark[]): number {
    const beganMs = this.#clock.monotonic()
    const isWritten = this.#writeTogether(group)
    for (const { file, position, replica } of group) {
      try {
        if (isWritten) file.markStored(position)
        else if (replica.isOpen) file.store(position)
      } catch (error) {
        replica.fail(error)
      }
    }
    return this.#clock.monotonic() - beganMs
  }

  /** Returns false if the files have to be written one by one. After a fault, that shows which replicas are affected. */
  #writeTogether(group: readonly Watermark[]): boolean {
    try {
      return this.#disk.overwrite?.(group.map(({ file, position }) => file.writeFor(position))) === true
    } catch (error) {
      if (error instanceof Faulted) return false
      throw error
    }
  }
}

function groupSizeFor(msPerFile: number): number {
  return Math.max(1, Math.min(groupSizeMax, Math.floor(groupTargetMs / msPerFile)))
}

/** A closed replica is left out, because its directory may belong to a different replica by now. */
function isUnstored({ file, position, replica }: Watermark): boolean {
  return position > file.stored && replica.isOpen
}
