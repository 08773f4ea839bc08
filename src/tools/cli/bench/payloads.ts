/** The values that a benchmark sends. They are prepared in advance, so that the measurement does not include them. */
import { randomBytes, randomInt, randomUUID } from 'node:crypto'

export type ValueKind = 'json' | 'letters'

/** The size of all prepared values. It exceeds a batch, so compression finds no value twice. */
const poolBytes = 4 * 1024 * 1024
/** Bounds the time that tiny events take to prepare. */
const eventsMax = 65_536

export class Payloads {
  readonly #size: number
  readonly #pool: Buffer
  #at = 0

  constructor(kind: ValueKind, size: number) {
    const count = size === 0 ? 0 : Math.ceil(poolBytes / size)
    this.#size = size
    this.#pool = kind === 'letters' ? letters(count * size) : events(Math.min(count, eventsMax), size)
  }

  /** The result shares memory with others, and must not be changed. */
  next(): Buffer {
    this.#at = this.#at + this.#size < this.#pool.length ? this.#at + this.#size : 0
    return this.#pool.subarray(this.#at, this.#at + this.#size)
  }
}

function letters(bytes: number): Buffer {
  const pool = randomBytes(bytes)
  for (let at = 0; at < pool.length; at++) pool[at] = 65 + ((pool[at] ?? 0) % 26)
  return pool
}

function events(count: number, size: number): Buffer {
  const pool = Buffer.alloc(count * size)
  for (let number = 0; number < count; number++) pool.write(orderEvent(size), number * size, 'latin1')
  return pool
}

const pick = (words: readonly string[]): string => words[randomInt(words.length)] ?? ''
const products = ['desk', 'lamp', 'chair', 'shelf', 'monitor', 'keyboard', 'cable', 'notebook']

/** Returns a JSON text of exactly `size` ASCII characters: an order with as many fields and items as fit. */
function orderEvent(size: number): string {
  const fields = Object.entries({
    id: randomUUID(),
    type: pick(['OrderPlaced', 'OrderPaid', 'OrderShipped', 'OrderReturned']),
    time: new Date(Date.now() - randomInt(86_400_000)).toISOString(),
    customer: { id: randomInt(1e7), country: pick(['BR', 'DE', 'FR', 'IN', 'JP', 'US']) },
    items: [],
  })
  const textOf = (): string => JSON.stringify(Object.fromEntries(fields))
  while (fields.length > 0 && textOf().length > size) fields.pop()
  let text = textOf()
  if (text.length > size) return `${randomInt(10)}`
  if (text.endsWith('[]}')) text = `${text.slice(0, -2)}${itemsWithin(size - text.length)}]}`
  return text.padEnd(size)
}

function itemsWithin(size: number): string {
  for (let text = ''; ;) {
    const item = JSON.stringify({
      sku: `SKU-${randomInt(100_000, 1_000_000)}`,
      product: pick(products),
      quantity: randomInt(1, 6),
      price: randomInt(100, 50_000) / 100,
    })
    const longer = text === '' ? item : `${text},${item}`
    if (longer.length > size) return text
    text = longer
  }
}
