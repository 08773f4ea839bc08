/** An object store in a directory, which several brokers may share. A key is the path of a file. */
import { Faulted } from '../../base/errors.ts'
import { codeOf, syncParents } from '../../io/directories.ts'
import {
  type ObjectPage,
  objectsPerPage,
  type StoredObject,
  type StoreFailure,
  StoreFaulted,
} from '../../io/object-store.ts'
import { dirname } from '../../io/paths.ts'
import { makePrivate } from '../../io/private-directory.ts'
import type { World } from '../../io/world.ts'
import { checkKey, isKeyName } from './keys.ts'
import type { StoreCalls } from './store-session.ts'

/** Holds the files that are being written. No key has this name. */
const uploadsName = '~uploads'
/** An upload that has not changed for this long belongs to a broker that was killed. */
const abandonedAfterMs = 3_600_000

/** The directories at the top of a store: those of the clusters, by their ids, and that of the uploads. */
const isOwnName = (name: string): boolean =>
  name === uploadsName || /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(name)

const refusalCodes = ['EACCES', 'EPERM', 'EROFS', 'ENOTDIR', 'EEXIST', 'ERR_ACCESS_DENIED']

export class DirectoryStore implements StoreCalls {
  readonly url: string
  readonly #root: string
  readonly #world: Pick<World, 'disk' | 'clock' | 'random'>

  constructor(world: Pick<World, 'disk' | 'clock' | 'random'>, url: string, root: string) {
    this.url = url
    this.#root = root
    this.#world = world
  }

  put(key: string, content: readonly Buffer[]): Promise<void> {
    const { disk, random } = this.#world
    return this.#attempt(`put ${this.url}/${key}`, async () => {
      const path = this.#pathOf(key)
      const uploads = `${this.#root}/${uploadsName}`
      disk.mkdir(uploads)
      // Every start puts a probe, so an existing store becomes private even if nothing is uploaded.
      makePrivate(disk, this.#root, isOwnName)
      this.#removeAbandoned(uploads)
      const upload = `${uploads}/${random.bytes(16).toString('hex')}`
      try {
        const file = disk.open(upload, 'create')
        try {
          await file.writeAsync(content, 0)
          await file.sync()
        } finally {
          file.close()
        }
        disk.mkdir(dirname(path))
        disk.rename(upload, path)
      } catch (error) {
        disk.remove(upload)
        throw error
      }
      await syncParents(disk, path)
    })
  }

  get(key: string, into: Buffer, position: number): Promise<number> {
    const read = async (): Promise<number> => {
      const file = this.#world.disk.open(this.#pathOf(key), 'read')
      try {
        return await file.readAsync(into, position)
      } finally {
        file.close()
      }
    }
    return this.#attempt(`get ${this.url}/${key}`, read, 'missing')
  }

  /** Empty directories stay, because another broker may be about to put an object there. */
  remove(keys: readonly string[]): Promise<void> {
    const { disk } = this.#world
    return this.#attempt(`remove objects of ${this.url}`, async () => {
      const paths = keys.map((key) => this.#pathOf(key))
      const directories = new Set([...new Set(paths.map(dirname))].filter((one) => disk.stat(one) !== null))
      for (const path of paths) if (directories.has(dirname(path))) disk.remove(path)
      for (const directory of directories) await disk.syncFolder(directory)
    })
  }

  list(prefix: string, after = ''): Promise<ObjectPage> {
    return this.#attempt(`list ${this.url}/${prefix}`, async () => {
      const objects: StoredObject[] = []
      for (const object of this.#walk('', prefix, after)) {
        if (objects.length === objectsPerPage) return { objects, isTruncated: true }
        objects.push(object)
      }
      return { objects, isTruncated: false }
    })
  }

  /** Yields the matching objects below `directory`, which is '' or ends with '/', in the order of their keys. */
  *#walk(directory: string, prefix: string, after: string): Generator<StoredObject> {
    const { disk } = this.#world
    const stat = (key: string) => disk.stat(`${this.#root}/${key}`)
    if (directory === '' && disk.stat(this.#root) === null) return
    const keys = disk
      .list(`${this.#root}/${directory}`.slice(0, -1))
      .filter(isKeyName)
      .map((name) => directory + name)
      .filter((key) => key.startsWith(prefix) || prefix.startsWith(`${key}/`))
    // The keys in a directory 'a' sort as 'a/', which is after 'a-b' and 'a.b'. That matters only if the next name
    // begins with its name, so the other entries of a large directory need no `stat`.
    const sortKeys = keys.map((key, at) =>
      keys[at + 1]?.startsWith(key) && stat(key)?.isFolder ? `${key}/` : key,
    )
    for (const sortKey of sortKeys.sort()) {
      const key = sortKey.replace(/\/$/, '')
      if (sortKey < after && !after.startsWith(key) && `${key}/` < after) continue
      const entry = stat(key)
      if (entry?.isFolder === true) yield* this.#walk(`${key}/`, prefix, after)
      else if (entry !== null && key > after && key.startsWith(prefix)) yield { key, size: entry.size }
    }
  }

  #removeAbandoned(uploads: string): void {
    const { disk, clock } = this.#world
    for (const name of disk.list(uploads)) {
      const modifiedMs = disk.stat(`${uploads}/${name}`)?.modifiedMs ?? Infinity
      if (clock.now() - modifiedMs > abandonedAfterMs) disk.remove(`${uploads}/${name}`)
    }
  }

  #pathOf(key: string): string {
    checkKey(key)
    return `${this.#root}/${key}`
  }

  /** @param ifAbsent what it means that a file does not exist */
  async #attempt<Result>(
    operation: string,
    action: () => Promise<Result>,
    ifAbsent: StoreFailure = 'unavailable',
  ): Promise<Result> {
    try {
      return await action()
    } catch (error) {
      if (!(error instanceof Faulted) || error instanceof StoreFaulted) throw error
      const code = codeOf(error)
      const failure = code === 'ENOENT' ? ifAbsent : refusalCodes.includes(code) ? 'refused' : 'unavailable'
      throw new StoreFaulted(failure, operation, { cause: error.cause ?? error })
    }
  }
}
