/** A Protobuf message in JSON, as a start for editing. */
import protobuf from 'protobufjs'
import { entryOf } from '../../formats/protobuf/protobuf-root.ts'
import { textForms, wellKnownName } from '../../formats/protobuf/protobuf-well-known.ts'
import { SampleBudget } from '../sample-budget.ts'

/** It has every field, except for the later members of a oneof and where a message would contain itself. */
export function protobufSample(root: protobuf.Type, nowMs: number): unknown {
  const budget = new SampleBudget()

  function messageSample(type: protobuf.Type, outer: readonly protobuf.Type[]): unknown {
    if (outer.includes(type)) return undefined
    const name = wellKnownName(type)
    if (name === 'Timestamp') return new Date(nowMs).toISOString()
    if (name === 'ListValue') return []
    if (['Struct', 'Value', 'Any'].includes(name)) return {}
    const fields = type.fieldsArray.filter((field) => (field.partOf?.fieldsArray[0] ?? field) === field)
    return (
      textForms.get(name)?.example ??
      Object.fromEntries(fields.map((field) => [field.name, fieldSample(field, [...outer, type])]))
    )
  }

  function fieldSample(field: protobuf.Field, outer: readonly protobuf.Type[]): unknown {
    budget.spend()
    field.resolve()
    if (!field.repeated) return valueSample(field, outer)
    const entry = entryOf(field)
    if (entry === null) return [valueSample(field, outer)].filter((value) => value !== undefined)
    return { [String(scalarSample(entry.key.type)) || 'key']: fieldSample(entry.value, outer) }
  }

  function valueSample({ resolvedType, type }: protobuf.Field, outer: readonly protobuf.Type[]): unknown {
    if (resolvedType instanceof protobuf.Type) return messageSample(resolvedType, outer)
    return resolvedType === null ? scalarSample(type) : Object.keys(resolvedType.values)[0]
  }

  return messageSample(root, [])
}

function scalarSample(type: string): string | number | boolean {
  if (type === 'string' || type === 'bytes') return ''
  return type === 'bool' ? false : 0
}
