/** A breadth-first search of a transition system, so that a counterexample is a shortest one. */

/**
 * 'due': a healthy cluster takes it sooner or later. 'possible': a healthy cluster may take it, but nothing may rely
 * on that. 'fault': it does not happen once the cluster has healed.
 */
export type Kind = 'due' | 'possible' | 'fault'

export interface Transition<State> {
  readonly kind: Kind
  readonly label: () => string
  readonly to: State
  /** The property that this transition violates. */
  readonly violation?: string | undefined
}

export interface System<State> {
  readonly initial: State
  keyOf(state: State): string
  /** @throws Violation when the state violates a property */
  transitions(state: State): readonly Transition<State>[]
}

export class Violation extends Error {}

export interface SearchResult {
  readonly states: number
  /** The violated property, and the steps that lead there. */
  readonly counterexample: { readonly violation: string; readonly trace: readonly string[] } | null
}

/** Besides the system's own properties, this checks that every path without faults is finite. */
export function search<State>(system: System<State>, statesMax: number): SearchResult {
  const numbers = new Map([[system.keyOf(system.initial), 0]])
  const parents = [-1]
  /** The successors of state n without a fault are `edges[firstEdges[n]]` up to `edges[firstEdges[n + 1]]`. */
  const edges: number[] = []
  const firstEdges = [0]

  // Only keys are kept, so a trace is found by walking its path again.
  const failure = (violation: string, number: number, ...last: string[]): SearchResult => {
    const path: number[] = []
    for (let at = number; at > 0; at = parents[at] as number) path.unshift(at)
    let state = system.initial
    const trace = path.map((next) => {
      const step = system.transitions(state).find(({ to }) => numbers.get(system.keyOf(to)) === next)
      state = step?.to ?? state
      return step?.label() ?? '?'
    })
    return { states: numbers.size, counterexample: { violation, trace: [...trace, ...last] } }
  }

  let number = 0
  for (let level = [system.initial]; level.length > 0;) {
    const nextLevel: State[] = []
    for (const state of level) {
      let transitions: readonly Transition<State>[]
      try {
        transitions = system.transitions(state)
      } catch (error) {
        if (!(error instanceof Violation)) throw error
        return failure(error.message, number)
      }
      for (const { kind, label, to, violation } of transitions) {
        if (violation !== undefined) return failure(violation, number, label())
        const key = system.keyOf(to)
        const known = numbers.get(key)
        if (kind !== 'fault') edges.push(known ?? numbers.size)
        if (known !== undefined) continue
        numbers.set(key, numbers.size)
        parents.push(number)
        nextLevel.push(to)
      }
      firstEdges.push(edges.length)
      if (numbers.size > statesMax) return failure(`there are more than ${statesMax} states`, number)
      number++
    }
    level = nextLevel
  }
  const cyclic = firstAfterCycle(edges, firstEdges)
  if (cyclic === -1) return { states: numbers.size, counterexample: null }
  return failure('the healed cluster may repeat its steps for ever', cyclic)
}

/** Removes states without predecessors until none is left, and returns the first that remains, or -1. @source Kahn 1962 */
function firstAfterCycle(edges: readonly number[], firstEdges: readonly number[]): number {
  const predecessors = new Uint32Array(firstEdges.length - 1)
  for (const to of edges) (predecessors[to] as number)++
  const free = [...predecessors.keys()].filter((state) => predecessors[state] === 0)
  for (let state = free.pop(); state !== undefined; state = free.pop()) {
    for (const to of edges.slice(firstEdges[state], firstEdges[state + 1]))
      if (--(predecessors[to] as number) === 0) free.push(to)
  }
  return predecessors.findIndex((count) => count > 0)
}
