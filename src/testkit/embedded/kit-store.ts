/** The object store in memory of a cluster with `tieredStorage`, and the faults that select its calls. */
import { type ObjectStore, type StoreFailure, StoreFaulted } from '../../io/object-store.ts'
import type { World } from '../../io/world.ts'
import { SimObjectStore } from '../world/sim-object-store.ts'
import type { FaultState } from './faults/fault.ts'

/** Selects calls to the object store. Each option that is given has to match. */
export interface StoreMatch {
  /** 'put' uploads an object, and 'get' downloads a part of one. */
  readonly operation?: 'put' | 'get' | 'list' | 'remove' | undefined
  /** The node id of the broker that makes the call. */
  readonly broker?: number | undefined
  /** The fault ends after this many calls. By default it lasts until it is undone. */
  readonly times?: number | undefined
}

export type StoreEffect =
  { readonly type: 'fail'; readonly failure: StoreFailure } | { readonly type: 'delay'; readonly ms: number }

interface Rule {
  readonly match: StoreMatch
  readonly effect: StoreEffect
  readonly state: FaultState
}

export class KitStore {
  readonly #clock: World['clock']
  readonly #store: SimObjectStore
  readonly #rules = new Set<Rule>()

  constructor(world: Pick<World, 'clock' | 'random'>) {
    this.#clock = world.clock
    this.#store = new SimObjectStore(world)
  }

  /** The content by key. No buffer ever changes, so a copy of the map is a copy of the store. */
  get objects(): Map<string, Buffer> {
    return this.#store.objects
  }

  addFault(match: StoreMatch, effect: StoreEffect, state: FaultState): void {
    const rule: Rule = { match, effect, state }
    this.#rules.add(rule)
    state.onUndo(() => this.#rules.delete(rule))
  }

  /** The store as one process of a broker sees it. The delayed calls of a process that has ended have no effect. */
  viewOf(broker: number, hasEnded: () => boolean): ObjectStore {
    const store = this.#store
    const call = async <Result>(operation: StoreMatch['operation'], work: () => Promise<Result>) => {
      await this.#delay(this.#fire('delay', operation, broker))
      if (hasEnded()) throw new StoreFaulted('unavailable', 'the broker has ended')
      const effect = this.#fire('fail', operation, broker)?.effect
      if (effect?.type !== 'fail') return await work()
      throw new StoreFaulted(
        effect.failure,
        `${operation} ${store.url}: ${effect.failure}, by faults.failStore`,
      )
    }
    return {
      url: store.url,
      put: (key, content) => {
        const copy = [Buffer.concat(content)]
        return call('put', () => store.put(key, copy))
      },
      get: (key, into, position) => call('get', () => store.get(key, into, position)),
      remove: (keys) => call('remove', () => store.remove(keys)),
      list: (prefix, after) => call('list', () => store.list(prefix, after)),
      close: () => {},
    }
  }

  /** Finds the oldest active rule of a type that selects the call, and counts it. */
  #fire(type: StoreEffect['type'], operation: StoreMatch['operation'], broker: number): Rule | undefined {
    const rule = [...this.#rules].find(
      ({ match, effect, state }) =>
        effect.type === type &&
        state.isActive &&
        (match.operation ?? operation) === operation &&
        (match.broker ?? broker) === broker,
    )
    if (rule !== undefined) rule.state.fired++
    return rule
  }

  #delay(rule: Rule | undefined): Promise<void> {
    if (rule?.effect.type !== 'delay') return Promise.resolve()
    const { ms } = rule.effect
    return new Promise((resolve) => rule.state.delay(this.#clock, ms, resolve))
  }
}
