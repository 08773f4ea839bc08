/**
 * Stores the high watermarks of a broker's replicas a few seconds after they have advanced. Many files are written
 * together, because a call to a disk with a wait limit costs far more than one small write.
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

const intervalMs = 5000
const filesPerTurn = 32

export class WatermarkWriter {
  readonly #disk: Pick<Disk, 'overwrite'>
  readonly #scope: TaskScope
  readonly #due = new Set<Watermark>()

  constructor({ clock, disk }: { readonly clock: Clock; readonly disk: Pick<Disk, 'overwrite'> }) {
    this.#disk = disk
    this.#scope = new TaskScope(clock)
  }

  storeLater(watermark: Watermark): void {
    if (!isUnstored(watermark)) return
    if (this.#due.size === 0) this.#scope.setTimer(intervalMs, () => this.#beginRound())
    this.#due.add(watermark)
  }

  close(): void {
    this.#scope.cancel()
  }

  #beginRound(): void {
    const round = [...this.#due]
    this.#due.clear()
    this.#continueRound(round)
  }

  #continueRound(rest: Watermark[]): void {
    const group = rest.splice(-filesPerTurn).filter(isUnstored)
    const isWritten = this.#writeTogether(group)
    for (const { file, position, replica } of group) {
      try {
        if (isWritten) file.markStored(position)
        else if (replica.isOpen) file.store(position)
      } catch (error) {
        replica.fail(error)
      }
    }
    if (rest.length > 0) this.#scope.setTimer(0, () => this.#continueRound(rest))
  }

  /** Returns false after a fault, so that separate writes find the replicas that it concerns. */
  #writeTogether(group: readonly Watermark[]): boolean {
    try {
      return this.#disk.overwrite?.(group.map(({ file, position }) => file.writeFor(position))) === true
    } catch (error) {
      if (error instanceof Faulted) return false
      throw error
    }
  }
}

/** A closed replica is left out, because its directory may belong to a different one by now. */
function isUnstored({ file, position, replica }: Watermark): boolean {
  return position > file.stored && replica.isOpen
}
