import type { Test } from 'tap'
import { LifeCycleModel, type Scenario } from './life-cycle-model.ts'
import { search } from './life-cycle-model-search.ts'

export interface Check extends Partial<Scenario> {
  readonly title: string
  readonly founders: readonly number[]
  /** Steps and remedies that the search must come across, and those that it must not. */
  readonly reaches?: readonly string[]
  readonly avoids?: readonly string[]
  /** The violation that the search must find. */
  readonly finds?: string
}

export const operator = ['log repair', 'accept-loss', 'cluster recover']

const statesMax = 5_000_000

export function check(t: Test, { title, reaches = [], avoids = [], finds, ...scenario }: Check): void {
  t.test(title, async (t) => {
    const model = new LifeCycleModel({
      targets: [],
      moves: 0,
      losses: 0,
      elections: 0,
      restores: 0,
      ...scenario,
    })
    const { states, counterexample } = search(model, statesMax)
    t.equal(counterexample?.violation, finds, `${states} states`, { trace: counterexample?.trace })
    const seen = new Set<string>(model.seen)
    for (const name of reaches) t.ok(seen.has(name), `reaches '${name}'`)
    for (const name of avoids) t.notOk(seen.has(name), `never needs '${name}'`)
  })
}
