/** Records the calls of the warehouse, and checks that they are linearizable in the order that the final state names. */
import assert from 'node:assert/strict'
import { type Command, type Execute, type Item, initial, type Outcome } from './warehouse.ts'

const keys = ['lamp', 'desk', 'sofa']
const kinds = ['transfer', 'reserve', 'reserve', 'read', 'transfer', 'reserve', 'reserve'] as const

interface Call extends Command {
  /** How many commands of the key had been observed by the calls that ended before this one began. */
  readonly floor: number
  outcome: Outcome
}

export class History {
  readonly #calls: Call[] = []
  readonly #observed = new Map<string, number>()

  count(kind: Outcome['kind']): number {
    return this.#calls.filter(({ outcome }) => outcome.kind === kind).length
  }

  /** Executes the next command. Successive ones mostly have the same key, so that they compete. */
  async call(execute: Execute, fixed: Partial<Command> = {}): Promise<Outcome> {
    const id = this.#calls.length
    const command = {
      id,
      key: keys[(id >> 3) % keys.length] ?? '',
      kind: kinds[id % kinds.length] ?? 'read',
      ...fixed,
    }
    const observed = () => this.#observed.get(command.key) ?? 0
    const call: Call = { ...command, floor: observed(), outcome: { kind: 'unknown' } }
    this.#calls.push(call)
    call.outcome = await execute(command)
    if ('visible' in call.outcome) this.#observed.set(command.key, Math.max(observed(), call.outcome.visible))
    return call.outcome
  }

  /** Reads every key from each instance first. */
  async check(instances: readonly Execute[]): Promise<void> {
    for (const key of keys) {
      let order: readonly number[] = []
      for (const execute of instances) {
        const outcome = await this.call(execute, { key, kind: 'read' })
        assert.ok(outcome.kind === 'read', 'an instance has not recovered')
        order = outcome.seen.ids
      }
      const states = this.#replay(order)
      for (const call of this.#calls) if (call.key === key) checkCall(call, order.indexOf(call.id), states)
    }
  }

  #replay(order: readonly number[]): Item[] {
    assert.equal(new Set(order).size, order.length, 'duplicate write')
    let item = initial()
    const states = [item]
    for (const id of order) {
      const { depot, shop, ids } = item
      item =
        this.#calls[id]?.kind === 'transfer'
          ? { depot: depot - 1, shop: shop + 1, ids: [...ids, id] }
          : { depot, shop: shop - 1, ids: [...ids, id] }
      assert.ok(item.shop >= 0, 'wrong state: an item was reserved twice')
      states.push(item)
    }
    return states
  }
}

/** @param position of the call among those that have taken effect, or -1 */
function checkCall({ id, floor, outcome }: Call, position: number, states: readonly Item[]): void {
  if (outcome.kind === 'written') assert.ok(position >= 0, `lost write ${id}`)
  else if (outcome.kind !== 'unknown') assert.ok(position < 0, `rejected write ${id} has taken effect`)
  if (!('seen' in outcome)) return
  const { seen, visible } = outcome
  assert.deepEqual(seen, states[position < 0 ? seen.ids.length : position], `wrong state in call ${id}`)
  assert.ok(seen.ids.length >= floor, `stale state in call ${id}`)
  assert.ok(visible > position, `invisible write ${id}`)
}
