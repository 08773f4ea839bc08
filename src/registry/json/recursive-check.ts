/**
 * Decides a relation between the nodes of two cyclic graphs, with a bounded stack and bounded work. A pair that is in
 * progress or too deep is assumed to have no problems. Problems are therefore final, whereas successes are discarded
 * when an assumption turns out wrong.
 */

/** Pairs below this depth are deferred, to bound the stack. Each level takes about ten frames. */
const depthMax = 100
/** The limit on comparisons, which takes a second or two to reach. */
const stepsMax = 2_000_000

export class TooLarge extends Error {}

interface Entry<Problem> {
  /** null until the pair has been compared. */
  problems: readonly Problem[] | null
  isAssumed: boolean
  readonly round: number
}

export class RecursiveCheck<Node, Problem> {
  readonly #compare: (reader: Node, writer: Node) => readonly Problem[]
  readonly #entries = new Map<Node, Map<Node, Entry<Problem>>>()
  #deferred: (() => void)[] = []
  #round = 0
  #isRefuted = false
  #depth = 0
  #steps = 0

  /** @param compare calls `pair` for the inner nodes */
  constructor(compare: (reader: Node, writer: Node) => readonly Problem[]) {
    this.#compare = compare
  }

  /** @throws TooLarge */
  run(reader: Node, writer: Node): readonly Problem[] {
    for (; ; this.#round++) {
      this.#isRefuted = false
      this.#deferred = []
      const problems = this.pair(reader, writer)
      if (problems.length > 0) return problems
      // The loop also visits what it adds.
      for (const evaluate of this.#deferred) evaluate()
      if (!this.#isRefuted) return []
    }
  }

  pair(reader: Node, writer: Node): readonly Problem[] {
    const byWriter = this.#entries.get(reader) ?? new Map<Node, Entry<Problem>>()
    this.#entries.set(reader, byWriter)
    const known = byWriter.get(writer)
    if (known?.problems?.length) return known.problems
    if (known?.round === this.#round) {
      known.isAssumed = true
      return []
    }
    const entry: Entry<Problem> = { problems: null, isAssumed: this.#depth >= depthMax, round: this.#round }
    byWriter.set(writer, entry)
    if (entry.isAssumed) this.#deferred.push(() => this.#evaluate(entry, reader, writer))
    else this.#evaluate(entry, reader, writer)
    return entry.problems ?? []
  }

  /** @throws TooLarge */
  spend(steps: number): void {
    this.#steps += steps
    if (this.#steps > stepsMax) throw new TooLarge()
  }

  #evaluate(entry: Entry<Problem>, reader: Node, writer: Node): void {
    this.#depth++
    entry.problems = this.#compare(reader, writer)
    this.#depth--
    if (entry.isAssumed && entry.problems.length > 0) this.#isRefuted = true
  }
}
