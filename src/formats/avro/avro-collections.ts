/**
 * Avro's arrays and maps, read only as far as their bytes go.
 *
 * avsc trusts the number of items that a block announces: eleven bytes can claim two billion, which it then
 * reads from past the end. It also follows a negative block size backwards, without end.
 * @source Avro 1.11, "Arrays" and "Maps": a count, which is negative when a size in bytes follows, and the items
 */
import avsc, { type Type } from 'avsc'
import { setProperty } from '../set-property.ts'
import { decodeString, readString } from './avro-strings.ts'

/**
 * Null, empty records and fixed types without bytes may come in any number, so that a value has a limit for
 * all of them together.
 */
const emptyItemsMax = 1_000_000

/** avsc's cursor over the bytes of one value. */
interface Tap {
  readonly buf: Buffer
  pos: number
  readLong(): number
  readString(): string
  skipString(): void
}

/** The methods with which types, and resolvers between them, read their parts. */
interface Reader {
  _read(tap: Tap): unknown
  _skip(tap: Tap): void
}

/** How many items without bytes each value has had. */
const emptyItems = new WeakMap<Tap, number>()

/** Reads the beginning of a block, and returns the number of its items. */
function itemsOfBlock(tap: Tap): number {
  const count = tap.readLong()
  if (count < 0) bytesOfBlock(tap)
  return Math.abs(count)
}

function bytesOfBlock(tap: Tap): number {
  const bytes = tap.readLong()
  if (bytes < 0 || bytes > tap.buf.length - tap.pos) throw new Error(`a block of ${bytes} bytes does not fit`)
  return bytes
}

/**
 * Checks an item of an array or a map after it was read: it must end within the value's bytes, and items without
 * bytes are counted.
 * @param from the position at which the item began
 * @throws Error
 */
function checkItem(tap: Tap, from: number): void {
  if (tap.pos > tap.buf.length) throw new Error('a block of items ends before the last of them')
  if (tap.pos > from) return
  const count = (emptyItems.get(tap) ?? 0) + 1
  if (count > emptyItemsMax) throw new Error(`more than ${emptyItemsMax} items without bytes`)
  emptyItems.set(tap, count)
}

function skipBlocks(tap: Tap, skipItem: () => void): void {
  for (let count = tap.readLong(); count !== 0; count = tap.readLong()) {
    if (count < 0) {
      tap.pos += bytesOfBlock(tap)
      continue
    }
    for (; count > 0; count--) {
      const from = tap.pos
      skipItem()
      checkItem(tap, from)
    }
  }
}

class BoundedArray extends avsc.types.ArrayType {
  /** `this` is a resolver when the writer had other items. */
  _read(this: { itemsType: Reader }, tap: Tap): unknown[] {
    const items: unknown[] = []
    const type = this.itemsType
    for (let count = itemsOfBlock(tap); count > 0; count = itemsOfBlock(tap)) {
      for (; count > 0; count--) {
        const from = tap.pos
        items.push(type._read(tap))
        checkItem(tap, from)
      }
    }
    return items
  }

  _skip(this: { itemsType: Reader }, tap: Tap): void {
    skipBlocks(tap, () => this.itemsType._skip(tap))
  }
}

class BoundedMap extends avsc.types.MapType {
  _read(this: { valuesType: Reader }, tap: Tap): Record<string, unknown> {
    const values: Record<string, unknown> = {}
    const type = this.valuesType
    for (let count = itemsOfBlock(tap); count > 0; count = itemsOfBlock(tap)) {
      for (; count > 0; count--) {
        const from = tap.pos
        const key = decodeString(readString(tap) ?? '')
        setProperty(values, key, type._read(tap))
        checkItem(tap, from)
      }
    }
    return values
  }

  _skip(this: { valuesType: Reader }, tap: Tap): void {
    skipBlocks(tap, () => {
      tap.skipString()
      this.valuesType._skip(tap)
    })
  }
}

/** A `typeHook` of avsc. */
export function boundedCollections(schema: unknown, options: unknown): Type | undefined {
  const kind = typeof schema === 'object' && schema !== null && 'type' in schema ? schema.type : null
  if (kind === 'array') return new BoundedArray(schema as avsc.Schema, options)
  if (kind === 'map') return new BoundedMap(schema as avsc.Schema, options)
  return undefined
}
