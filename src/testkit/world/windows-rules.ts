/**
 * A disk that refuses what Windows refuses. Only NTFS frees the name of a removed file at once, so the rules are those
 * of the other file systems.
 * @source fs.c for Windows of libuv; the documentation of MoveFileExW, DeleteFileW and FlushFileBuffers
 */
import { ForwardingDisk } from '../../io/forwarding-disk.ts'
import type { File } from '../../io/world.ts'
import { failure } from './sim-directory.ts'

interface Handle {
  path: string
  /** The references that keep the handle open: one until `close`, and one for each operation in progress. */
  users: number
}

const forbiddenName = /[<>:"|?*]|[. ]$|(^|\/)(con|prn|aux|nul|com\d|lpt\d)(\.[^/]*)?$/i

export class WindowsRules extends ForwardingDisk {
  readonly #handles = new Set<Handle>()
  /** Removed files that are still open. */
  readonly #deletePending = new Set<string>()

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    this.#checkName('open', path)
    const file = super.open(path, mode)
    const handle = { path, users: 1 }
    this.#handles.add(handle)
    let isClosed = false
    const during = <T>(operation: Promise<T>): Promise<T> => {
      if (isClosed) return operation
      handle.users++
      return operation.finally(() => this.#release(handle))
    }
    const writable = (): File => {
      if (mode === 'read') throw failure(`write or sync ${path}, which is open for reading`, 'EPERM')
      return file
    }
    return {
      path,
      write: (buffers, position) => writable().write(buffers, position),
      writeAsync: async (buffers, position) => await during(writable().writeAsync(buffers, position)),
      read: (into, position) => file.read(into, position),
      readAsync: (into, position) => during(file.readAsync(into, position)),
      sync: async () => await during(writable().sync()),
      truncate: (size) => writable().truncate(size),
      size: () => file.size(),
      close: () => {
        file.close()
        if (!isClosed) this.#release(handle)
        isClosed = true
      },
    }
  }

  override mkdir(path: string): void {
    this.#checkName('mkdir', path)
    super.mkdir(path)
  }

  override rename(from: string, to: string): void {
    for (const path of [from, to]) this.#checkName('rename', path)
    if (this.#isOpen(to) || this.#hasOpenFiles(from) || this.stat(to)?.isFolder === true)
      throw failure(`rename ${from} to ${to}`, 'EPERM')
    super.rename(from, to)
    for (const handle of this.#handles) if (handle.path === from) handle.path = to
  }

  override remove(path: string): void {
    if (this.#deletePending.has(path)) throw failure(`remove ${path}`, 'EPERM')
    if (this.#isOpen(path)) this.#deletePending.add(path)
    else super.remove(path)
  }

  override async removeFolder(path: string): Promise<void> {
    if (this.#hasOpenFiles(path)) throw failure(`remove directory ${path}`, 'ENOTEMPTY')
    await super.removeFolder(path)
  }

  #release(handle: Handle): void {
    if (--handle.users > 0) return
    this.#handles.delete(handle)
    if (this.#isOpen(handle.path) || !this.#deletePending.delete(handle.path)) return
    try {
      super.remove(handle.path)
    } catch {
      // Closing reports no such failure. The file stays, as after a loss of power.
    }
  }

  #checkName(operation: string, path: string): void {
    if (forbiddenName.test(path)) throw failure(`${operation} ${path}`, 'EINVAL')
    if (this.#deletePending.has(path)) throw failure(`${operation} ${path}`, 'EPERM')
  }

  #isOpen(path: string): boolean {
    return [...this.#handles].some((handle) => handle.path === path)
  }

  #hasOpenFiles(directory: string): boolean {
    return [...this.#handles].some(({ path }) => path.startsWith(`${directory}/`))
  }
}
