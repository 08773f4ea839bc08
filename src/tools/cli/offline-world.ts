/**
 * The world of a command that writes into a data directory. What it creates there gets the owner of the broker's files,
 * because a broker cannot open the files that a command run by root would leave. The owner changes at once, so an
 * interrupted command leaves usable files too.
 */
import { existsSync, lchownSync, type Stats, statSync } from 'node:fs'
import { dirname, resolve, sep } from 'node:path'
import { NodeDisk } from '../../io/node-disk.ts'
import { nodeWorld } from '../../io/node-world.ts'
import type { File, World } from '../../io/world.ts'
import { printWarning } from './terminal.ts'

/** @param path a data directory, which need not exist, or a kept copy */
export function offlineWorld(path: string): World {
  const directory = resolve(path)
  // The directory itself may be a mount point that belongs to root.
  const reference = [`${directory}/identity.json`, directory].find((one) => existsSync(one))
  const owner = reference === undefined ? null : statSync(reference)
  const user = process.geteuid?.()
  // A broker that runs as root can open every file.
  if (owner === null || user === undefined || owner.uid === user || owner.uid === 0) return nodeWorld()
  return { ...nodeWorld(), disk: new OwnerDisk(directory, owner) }
}

class OwnerDisk extends NodeDisk {
  readonly #directory: string
  readonly #owner: Stats
  #hasWarned = false

  constructor(directory: string, owner: Stats) {
    super()
    this.#directory = directory
    this.#owner = owner
  }

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    return mode === 'create' ? this.#create(path, () => super.open(path, mode)) : super.open(path, mode)
  }

  override mkdir(path: string): void {
    this.#create(path, () => super.mkdir(path))
  }

  /** Restricts only what the broker's user owns. Restricting a mount point that belongs to root would lock the broker out. */
  override denyOthers(path: string): boolean {
    return statSync(path, { throwIfNoEntry: false })?.uid === this.#owner.uid && super.denyOthers(path)
  }

  override lock(path: string): { release(): void } | null {
    return this.#create(path, () => super.lock(path))
  }

  #create<Result>(path: string, create: () => Result): Result {
    const missing: string[] = []
    for (let at = resolve(path); at.startsWith(this.#directory + sep) && !existsSync(at); at = dirname(at))
      missing.push(at)
    const result = create()
    const { uid, gid } = this.#owner
    try {
      for (const created of missing) lchownSync(created, uid, gid)
    } catch {
      if (!this.#hasWarned)
        printWarning(
          `new files in ${this.#directory} cannot be given to its owner. If the broker cannot open them, run as root: ` +
            `chown -R ${uid}:${gid} '${this.#directory.replaceAll("'", "'\\''")}'`,
        )
      this.#hasWarned = true
    }
    return result
  }
}
