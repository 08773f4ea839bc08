/**
 * The file `returned` lists the replicas that have come back with a former disk, and have not met a leader since. They
 * counted as lost while that disk was unmounted, so the other replica of two may have continued alone.
 */
import type { Disk } from '../../io/world.ts'
import { LineSet } from './line-set.ts'

export class ReturnedReplicas {
  readonly #names: LineSet

  /** @throws Faulted */
  constructor(disk: Disk, dataDirectory: string) {
    this.#names = new LineSet(disk, dataDirectory, 'returned')
  }

  has(directoryName: string): boolean {
    return this.#names.has(directoryName)
  }

  /** Replaces the list, durably. @throws Faulted */
  async set(directoryNames: readonly string[]): Promise<void> {
    const wanted = new Set(directoryNames)
    for (const name of this.#names.values()) if (!wanted.has(name)) this.#names.delete(name)
    for (const name of wanted) this.#names.add(name)
    await this.#names.flush()
  }

  /** @throws Faulted */
  async delete(directoryName: string): Promise<void> {
    if (this.#names.delete(directoryName)) await this.#names.flush()
  }
}
