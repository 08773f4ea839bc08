/**
 * A disk that handles an out-of-space error by releasing space that the broker has reserved (reserve.ts), and retrying
 * the operation. Both steps happen in one turn of the event loop, so other programs have almost no time to take the
 * space. A failed asynchronous write gets here too, because the file pool repeats it synchronously.
 */
import { sizeOf } from '../../base/bytes.ts'
import { isDiskFull } from '../../base/errors.ts'
import { ForwardingDisk } from '../../io/forwarding-disk.ts'
import type { File } from '../../io/world.ts'

export interface ReserveSource {
  /** Frees up to `bytes` of reserved disk space for a write to `path`. Returns false if that write may use no more. */
  release(path: string, bytes: number): boolean
  /** Called when an operation has succeeded only after reserved disk space was released for it. */
  reserveUsed(): void
}

/**
 * The extra reserved bytes to release for the first, second and third retry of a write. A file system needs space for
 * its own metadata too.
 */
const overheads = [16_384, 131_072, 1_048_576]

export class ReserveDisk extends ForwardingDisk {
  /** The object to ask for reserved disk space when a write fails. Null until the data directory is locked. */
  source: ReserveSource | null = null

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    if (mode === 'read') return super.open(path, mode)
    const file = this.#attempt(path, () => super.open(path, mode))
    const write = file.write.bind(file)
    file.write = (buffers, position) => {
      try {
        write(buffers, position)
      } catch (error) {
        this.#repeatWrite(error, path, write, buffers, position)
      }
    }
    return file
  }

  override mkdir(path: string): void {
    this.#attempt(path, () => super.mkdir(path))
  }

  override rename(from: string, to: string): void {
    this.#attempt(to, () => super.rename(from, to))
  }

  #attempt<Result>(path: string, operation: () => Result): Result {
    try {
      return operation()
    } catch (error) {
      return this.#repeat(error, path, 0, operation)
    }
  }

  /** Retries a failed write. It is a separate method because a closure in `write` would allocate on every call. */
  #repeatWrite(
    error: unknown,
    path: string,
    write: File['write'],
    ...[buffers, at]: Parameters<File['write']>
  ): void {
    this.#repeat(error, path, sizeOf(buffers), () => write(buffers, at))
  }

  #repeat<Result>(firstError: unknown, path: string, bytes: number, operation: () => Result): Result {
    const { source } = this
    let error = firstError
    for (const [attempt, overhead] of overheads.entries()) {
      if (!isDiskFull(error) || source?.release(path, (attempt === 0 ? bytes : 0) + overhead) !== true) break
      try {
        const result = operation()
        source.reserveUsed()
        return result
      } catch (next) {
        error = next
      }
    }
    throw error
  }
}
