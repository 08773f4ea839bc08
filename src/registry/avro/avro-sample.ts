/** A value of an Avro schema, as a start for editing. */
import { logicalTypeOf } from '../../formats/avro/avro-logical.ts'
import type { AvroType, ScalarType, UnionType } from '../../formats/avro/avro-model.ts'
import { type Notation, wrappers } from '../../formats/avro/avro-notation.ts'
import { SampleBudget, sampleUuid } from '../sample-budget.ts'

/** Optional fields have a value and collections an item, to show their shape, unless a record would contain itself. */
export function avroSample(root: AvroType, notation: Notation, nowMs: number): unknown {
  const budget = new SampleBudget()

  /** Returns undefined for a type that needs one of the `outer` records. */
  function sampleOf(type: AvroType, outer: readonly AvroType[]): unknown {
    budget.spend(type.kind === 'fixed' ? 1 + type.size : 1)
    switch (type.kind) {
      case 'record': {
        if (outer.includes(type)) return undefined
        const fields = type.fields.map((field) => [field.name, sampleOf(field.type, [...outer, type])])
        return fields.some(([, value]) => value === undefined) ? undefined : Object.fromEntries(fields)
      }
      case 'array':
        return [sampleOf(type.items, outer)].filter((item) => item !== undefined)
      case 'map':
        return { key: sampleOf(type.items, outer) }
      case 'union':
        return unionSample(type, outer)
      default:
        return scalarSample(type, nowMs)
    }
  }

  function unionSample(union: UnionType, outer: readonly AvroType[]): unknown {
    for (const [at, branch] of union.branches.entries()) {
      const value = sampleOf(branch, outer)
      if (value === undefined || value === null) continue
      const wrapper = wrappers(union, notation)[at] ?? null
      return wrapper === null ? value : { [wrapper]: value }
    }
    return union.branches.some(({ kind }) => kind === 'null') ? null : undefined
  }

  return sampleOf(root, [])
}

function scalarSample(type: ScalarType, nowMs: number): unknown {
  const unit = logicalTypeOf(type)?.unit ?? ''
  if (unit === 'timestamp-millis') return new Date(nowMs).toISOString()
  if (unit === 'timestamp-micros') return nowMs * 1000
  if (unit === 'date') return new Date(nowMs).toISOString().slice(0, 10)
  if (unit.startsWith('decimal')) return '0'
  switch (type.kind) {
    case 'null':
      return null
    case 'boolean':
      return false
    case 'enum':
      return type.symbols[0]
    case 'fixed':
      return unit === 'uuid' ? sampleUuid : Buffer.alloc(type.size).toString('base64')
    case 'string':
      return type.attributes.logicalType === 'uuid' ? sampleUuid : ''
    case 'bytes':
      return ''
    default:
      return 0
  }
}
