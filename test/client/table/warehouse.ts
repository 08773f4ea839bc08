/** A service that transfers items from a depot to a shop, and reserves them there. */
import { Client, KafkaError } from '../../../client/client.ts'

export interface Item {
  depot: number
  shop: number
  /** The commands that have taken effect, in order. The checker needs them, because snapshots delete the events. */
  ids: number[]
}

export interface Command {
  readonly id: number
  readonly key: string
  readonly kind: 'transfer' | 'reserve' | 'read'
}

/** `seen` is the state that was decided on or read. `visible` counts the commands that `get` showed afterwards. */
export type Outcome =
  | { readonly kind: 'written' | 'refused' | 'read'; readonly seen: Item; readonly visible: number }
  | { readonly kind: 'failed' | 'unknown' }

export type Execute = (command: Command) => Promise<Outcome>

type Event = { readonly place: 'depot' | 'shop'; readonly change: number; readonly id?: number }

export const initial = (): Item => ({ depot: 1_000, shop: 0, ids: [] })

function evolve(item: Item, { place, change, id }: Event): Item {
  item[place] += change
  if (id !== undefined) item.ids.push(id)
  return item
}

const soldOut = new Error('sold out')

function decide(item: Item, { kind, id }: Command): Event[] {
  if (kind === 'transfer')
    return [
      { place: 'depot', change: -1 },
      { place: 'shop', change: 1, id },
    ]
  if (item.shop < 1) throw soldOut
  return [{ place: 'shop', change: -1, id }]
}

export async function openWarehouse(bootstrap: string, clientId: string): Promise<Execute> {
  const client = new Client({ bootstrap, clientId, logger: { debug() {}, info() {}, warn() {}, error() {} } })
  // Without a time for undoing, every snapshot deletes events under the other instances.
  const items = await client.table('items', {
    initial,
    evolve,
    snapshot: { name: 'items', keepHistory: false, every: 10 },
    partitions: 2,
    configs: { 'lograft.snapshot.undo.ms': 0 },
  })
  return async (command) => {
    const { key } = command
    let seen = initial()
    const outcome = (kind: 'written' | 'refused' | 'read') => ({
      kind,
      seen,
      visible: items.get(key).ids.length,
    })
    try {
      if (command.kind === 'read') {
        await items.refresh()
        seen = items.get(key)
        return outcome('read')
      }
      const record = (item: Item): Event[] => {
        seen = item
        return decide(item, command)
      }
      await items.update(key, record, { timeoutMs: 3_000 })
      return outcome('written')
    } catch (error) {
      if (error === soldOut) return outcome('refused')
      if (!(error instanceof KafkaError) || error.code === 'TABLE_FAILED') throw error
      return { kind: error.mayHaveSucceeded ? 'unknown' : 'failed' }
    }
  }
}
