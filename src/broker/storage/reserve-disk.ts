/**
 * A disk on which a write that names its purpose may use the reserve. The release and the retry happen in one turn of
 * the event loop, so other programs have almost no time to take the space. A failed asynchronous write gets here too,
 * because the file pool repeats it synchronously.
 */
import { sizeOf } from '../../base/bytes.ts'
import { ForwardingDisk } from '../../io/forwarding-disk.ts'
import { ForwardingFile } from '../../io/forwarding-file.ts'
import type { File, WritePurpose } from '../../io/world.ts'

export interface ReserveSource {
  /**
   * Repeats a write of `bytes` with space from the reserve, if `refusal` says that the disk is full.
   * @throws `refusal` if that does not help
   */
  retry<Result>(refusal: unknown, purpose: WritePurpose, bytes: number, write: () => Result): Result
}

export class ReserveDisk extends ForwardingDisk {
  /** null until the data directory is locked. */
  source: ReserveSource | null = null

  override open(path: string, mode: 'read' | 'write' | 'create', purpose?: WritePurpose): File {
    const file = this.#attempt(purpose, () => super.open(path, mode))
    return purpose === undefined ? file : new ReserveBackedFile(file, purpose, this)
  }

  override mkdir(path: string, purpose?: WritePurpose): void {
    this.#attempt(purpose, () => super.mkdir(path))
  }

  override rename(from: string, to: string, purpose?: WritePurpose): void {
    this.#attempt(purpose, () => super.rename(from, to))
  }

  #attempt<Result>(purpose: WritePurpose | undefined, operation: () => Result): Result {
    try {
      return operation()
    } catch (error) {
      if (purpose === undefined || this.source === null) throw error
      return this.source.retry(error, purpose, 0, operation)
    }
  }
}

class ReserveBackedFile extends ForwardingFile {
  readonly #purpose: WritePurpose
  readonly #disk: ReserveDisk

  constructor(file: File, purpose: WritePurpose, disk: ReserveDisk) {
    super(file)
    this.#purpose = purpose
    this.#disk = disk
  }

  override write(buffers: readonly Buffer[], position: number): void {
    try {
      super.write(buffers, position)
    } catch (error) {
      const { source } = this.#disk
      if (source === null) throw error
      // A closure in place of `bind` would allocate on every call.
      source.retry(error, this.#purpose, sizeOf(buffers), super.write.bind(this, buffers, position))
    }
  }
}
