/**
 * Encodes replicated changes as records: the key is the kind of change and the version of its layout,
 * the value its fields. The number of a kind and its layouts never change, because old logs hold them; a
 * new field is a new version, or a tagged field if older releases may skip it.
 *
 *     key    int16 kind, int16 version
 *     value  the layout's bytes
 */

import { AssertionFailed, assert } from '../base/assert.ts'
import { Reader } from '../base/bytes.ts'
import { Faulted, Refused, UpgradeRequired } from '../base/errors.ts'
import { Writer } from '../base/writer.ts'
import type { Shape } from '../protocol/field.ts'
import type { Layout } from '../protocol/notation.ts'
import { LosslessWriter } from './lossless-writer.ts'

const keyBytes = 4

export interface ChangeKind {
  readonly kind: number
  readonly layout: Layout<Shape>
}

/** @param version the newest one of the layout, unless an older release must be able to read the value */
export function toBytes(layout: Layout<Shape>, value: unknown, version = layout.max): Buffer {
  const writer = new Writer()
  layout.encode(writer, value as never, version)
  return Buffer.concat(writer.finish())
}

function losslessBytes(layout: Layout<Shape>, value: unknown, type: string): Buffer {
  const writer = new LosslessWriter()
  try {
    layout.encode(writer, value as never, layout.max)
  } catch (error) {
    if (!(error instanceof AssertionFailed)) throw error
    throw new Refused('INVALID_REQUEST', `a value of ${type} cannot be stored (${error.message})`)
  }
  return writer.toBuffer()
}

/**
 * The codec of a union of changes `{ type: 'topicCreated', ...fields }`; `kinds` has an entry for each type.
 * `toWire` and `fromWire` translate between a change and its layout, which has no maps.
 */
export function changeCodec<Change extends { readonly type: string }>(
  kinds: {
    readonly [T in Change['type']]: ChangeKind & {
      toWire(change: Extract<Change, { type: T }>): unknown
      fromWire(fields: never): Omit<Extract<Change, { type: T }>, 'type'>
    }
  },
) {
  type Kind = (typeof kinds)[Change['type']]
  const byNumber = new Map<number, [string, Kind]>(
    (Object.entries(kinds) as [string, Kind][]).map(([type, kind]) => [kind.kind, [type, kind]]),
  )
  assert(byNumber.size === Object.keys(kinds).length, 'each kind of change has its own number')
  return {
    /**
     * The buffers share their memory with other messages, so a caller that keeps them must copy them.
     * @throws Refused INVALID_REQUEST for a value that would not survive encoding unchanged
     */
    encode(change: Change): { key: Buffer; value: Buffer } {
      const kind = kinds[change.type as Change['type']]
      const key = Buffer.allocUnsafe(keyBytes)
      key.writeInt16BE(kind.kind, 0)
      key.writeInt16BE(kind.layout.max, 2)
      return { key, value: losslessBytes(kind.layout, kind.toWire(change as never), change.type) }
    },
    /** @throws UpgradeRequired for an unknown kind or version; Faulted for a record that is no change */
    decode(key: Buffer, value: Buffer): Change {
      if (key.length !== keyBytes)
        throw new Faulted('bytes', `read a replicated change with a key of ${key.length} bytes`)
      const number = key.readInt16BE(0)
      const version = key.readInt16BE(2)
      const [type, kind] = byNumber.get(number) ?? []
      if (
        type === undefined ||
        kind === undefined ||
        version > kind.layout.max ||
        version < kind.layout.min
      ) {
        throw new UpgradeRequired(`a replicated change of kind ${number}, version ${version},`)
      }
      const reader = new Reader(value)
      const fields = kind.layout.decode(reader, version)
      reader.expectEnd(type)
      return { type, ...kind.fromWire(fields as never) } as unknown as Change
    },
  }
}
