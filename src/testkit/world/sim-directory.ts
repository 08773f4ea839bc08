/**
 * A directory of the simulated disk: its names as processes see them, and as a loss of power would leave them.
 */
import { constants } from 'node:os'
import { diskFault, type Faulted } from '../../base/errors.ts'
import type { SeededRandom } from './seeded-random.ts'
import type { SimContent } from './sim-content.ts'

export type SimNode = SimContent | SimDirectory

/**
 * One change of names. It survives a loss of power entirely or not at all, as in a journaling file system.
 */
interface Change {
  readonly steps: readonly Step[]
}

/** The part of a change that concerns one directory; `version` counts the steps in that directory. */
interface Step {
  readonly directory: SimDirectory
  readonly name: string
  readonly node: SimNode | null
  readonly version: number
}

export class SimDirectory {
  readonly #entries = new Map<string, SimNode>()
  readonly #durable = new Map<string, SimNode>()
  /** The version of the last durable step, by name. */
  readonly #durableVersions = new Map<string, number>()
  #version = 0
  #pending: Change[] = []
  /** When false, no pending changes are kept, so removed names are forgotten at once. */
  readonly #canLosePower: boolean

  constructor(canLosePower: boolean) {
    this.#canLosePower = canLosePower
  }

  names(): IterableIterator<string> {
    return this.#entries.keys()
  }

  get(name: string): SimNode | undefined {
    return this.#entries.get(name)
  }

  set(name: string, node: SimNode): void {
    this.#change([{ directory: this, name, node }])
  }

  delete(name: string): void {
    this.#change([{ directory: this, name, node: null }])
  }

  move(name: string, target: SimDirectory, targetName: string): void {
    const node = this.#entries.get(name)
    if (node === undefined) return
    this.#change([
      { directory: this, name, node: null },
      { directory: target, name: targetName, node },
    ])
  }

  get pendingCount(): number {
    return this.#pending.length
  }

  syncNames(count: number): void {
    for (const change of this.#pending.splice(0, count)) SimDirectory.makeDurable(change)
  }

  syncAll(): void {
    this.syncNames(this.#pending.length)
    for (const node of this.#entries.values()) {
      if (node instanceof SimDirectory) node.syncAll()
      else node.makeDurable(node.pendingCount)
    }
  }

  /** Returns the paths of the files in which it has left garbage, relative to this directory. */
  losePower(random: SeededRandom): string[] {
    const garbled: string[] = []
    for (const change of this.#pending) if (random.chance(0.5)) SimDirectory.makeDurable(change)
    this.#pending = []
    this.#entries.clear()
    for (const [name, node] of this.#durable) {
      this.#entries.set(name, node)
      if (node instanceof SimDirectory)
        garbled.push(...node.losePower(random).map((path) => `${name}/${path}`))
      else if (node.losePower(random)) garbled.push(name)
    }
    return garbled
  }

  bytes(): number {
    let bytes = 0
    for (const node of this.#entries.values())
      bytes += node instanceof SimDirectory ? node.bytes() : node.size
    return bytes
  }

  #change(parts: readonly Omit<Step, 'version'>[]): void {
    const steps = parts.map((part) => ({ ...part, version: ++part.directory.#version }))
    const change = { steps }
    for (const { directory, name, node } of steps) {
      if (node === null) directory.#entries.delete(name)
      else directory.#entries.set(name, node)
    }
    if (!this.#canLosePower) return
    for (const directory of new Set(steps.map((step) => step.directory))) directory.#pending.push(change)
  }

  /**
   * Makes a change durable, except for names that a later change has settled. A rename is pending in both of its
   * directories, so it comes here twice; by the second time the name may belong to a newer file, which must stay.
   */
  static makeDurable(change: Change): void {
    for (const { directory, name, node, version } of change.steps) {
      if (version <= (directory.#durableVersions.get(name) ?? 0)) continue
      directory.#durableVersions.set(name, version)
      if (node === null) directory.#durable.delete(name)
      else directory.#durable.set(name, node)
    }
  }
}

/** Returns the names on a path, from the root. */
export function partsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '' && part !== '.')
}

/** The error of a file system operation, such as ENOENT, as the real disk reports it. */
export function failure(operation: string, code: string): Faulted {
  return diskFault(operation, simulated(code))
}

/** The disk errors for which libuv has no name. Node reports only their numbers. */
const unnamedErrnos: Readonly<Record<string, number | undefined>> = {
  EDQUOT: constants.errno.EDQUOT,
  ESTALE: constants.errno.ESTALE,
}

export function simulated(name: string): Error {
  const errno = unnamedErrnos[name]
  if (errno === undefined) return Object.assign(new Error(`${name}: simulated`), { code: name })
  const code = `Unknown system error ${-errno}`
  return Object.assign(new Error(`${code}: simulated`), { code, errno: -errno })
}
