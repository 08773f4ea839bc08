/** A disk that measures how long its syncs take: acks=all waits for them. */
import type { DurationHistogram } from './duration-histogram.ts'
import { ForwardingDisk } from './forwarding-disk.ts'
import type { Clock, Disk, File } from './world.ts'

export class TimedDisk extends ForwardingDisk {
  readonly #clock: Clock
  readonly #syncs: DurationHistogram

  constructor(disk: Disk, clock: Clock, syncs: DurationHistogram) {
    super(disk)
    this.#clock = clock
    this.#syncs = syncs
  }

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    const file = super.open(path, mode)
    if (mode === 'read') return file
    const sync = file.sync.bind(file)
    file.sync = async () => {
      const beganMs = this.#clock.monotonic()
      await sync()
      this.#syncs.add(this.#clock.monotonic() - beganMs)
    }
    const writeThrough = file.writeThrough?.bind(file)
    if (writeThrough === undefined) return file
    file.writeThrough = async (bytes, position) => {
      const beganMs = this.#clock.monotonic()
      const isWritten = await writeThrough(bytes, position)
      if (isWritten) this.#syncs.add(this.#clock.monotonic() - beganMs)
      return isWritten
    }
    return file
  }
}
