/**
 * A folder of the simulated disk: its names as processes see them, and as a loss of power would leave them.
 */
import type { SeededRandom } from './seeded-random.ts'
import type { SimContent } from './sim-content.ts'

export type SimNode = SimContent | SimFolder

/**
 * One change of names. It survives a loss of power entirely or not at all, as in a journaling file system.
 */
interface Change {
  readonly steps: readonly Step[]
}

/** The part of a change that concerns one folder; `version` counts the steps in that folder. */
interface Step {
  readonly folder: SimFolder
  readonly name: string
  readonly node: SimNode | null
  readonly version: number
}

export class SimFolder {
  readonly #entries = new Map<string, SimNode>()
  readonly #durable = new Map<string, SimNode>()
  /** The version of the last durable step, by name. */
  readonly #durableVersions = new Map<string, number>()
  #version = 0
  #pending: Change[] = []
  /** Without it removed names are forgotten at once. */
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
    this.#change([{ folder: this, name, node }])
  }

  delete(name: string): void {
    this.#change([{ folder: this, name, node: null }])
  }

  move(name: string, target: SimFolder, targetName: string): void {
    const node = this.#entries.get(name)
    if (node === undefined) return
    this.#change([
      { folder: this, name, node: null },
      { folder: target, name: targetName, node },
    ])
  }

  get pendingCount(): number {
    return this.#pending.length
  }

  syncNames(count: number): void {
    for (const change of this.#pending.splice(0, count)) SimFolder.makeDurable(change)
  }

  syncAll(): void {
    this.syncNames(this.#pending.length)
    for (const node of this.#entries.values()) {
      if (node instanceof SimFolder) node.syncAll()
      else node.makeDurable(node.pendingCount)
    }
  }

  losePower(random: SeededRandom): void {
    for (const change of this.#pending) if (random.chance(0.5)) SimFolder.makeDurable(change)
    this.#pending = []
    this.#entries.clear()
    for (const [name, node] of this.#durable) {
      this.#entries.set(name, node)
      node.losePower(random)
    }
  }

  bytes(): number {
    let bytes = 0
    for (const node of this.#entries.values()) bytes += node instanceof SimFolder ? node.bytes() : node.size
    return bytes
  }

  #change(parts: readonly Omit<Step, 'version'>[]): void {
    const steps = parts.map((part) => ({ ...part, version: ++part.folder.#version }))
    const change = { steps }
    for (const { folder, name, node } of steps) {
      if (node === null) folder.#entries.delete(name)
      else folder.#entries.set(name, node)
    }
    if (!this.#canLosePower) return
    for (const folder of new Set(steps.map((step) => step.folder))) folder.#pending.push(change)
  }

  /**
   * A rename is pending in both of its folders and becomes durable with the first one that is synced. When
   * the other one is synced later, the name may already belong to a newer file, which must stay.
   */
  static makeDurable(change: Change): void {
    for (const { folder, name, node, version } of change.steps) {
      if (version <= (folder.#durableVersions.get(name) ?? 0)) continue
      folder.#durableVersions.set(name, version)
      if (node === null) folder.#durable.delete(name)
      else folder.#durable.set(name, node)
    }
  }
}

/** Returns the names on a path, from the root. */
export function partsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '' && part !== '.')
}
