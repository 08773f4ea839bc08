/**
 * A reader's alias renames what the writer has, so the old name is free for something new. The reader and the registry
 * both use these rules, so a compatible schema is a readable one.
 * @source Avro 1.12 specification, "Aliases"; org.apache.avro.Schema.applyAliases
 */
import type { AvroField, RecordType } from './avro-model.ts'

/**
 * Returns the writer's fields by the names under which the reader knows them. Several fields with one name are ambiguous.
 *
 * An alias does not apply to a writer that has already made the rename: its field declares the same alias, or keeps the
 * new name. Otherwise a schema that reuses a name could not read its own records.
 */
export function renamedFields(reader: RecordType, writer: RecordType): Map<string, AvroField[]> {
  const written = new Map(writer.fields.map((field) => [field.name, field]))
  const newNames = new Map<string, string>()
  for (const { name, aliases } of reader.fields) {
    const applied = new Set(written.get(name)?.aliases)
    for (const alias of aliases)
      if (alias !== name && written.has(alias) && !applied.has(alias)) newNames.set(alias, name)
  }
  const oldNames = Map.groupBy(newNames.keys(), (name) => newNames.get(name))
  const kept = new Set(written.keys()).difference(newNames)
  // The loop also visits what it adds, because a field that cannot be renamed keeps its name occupied too.
  for (const name of kept) for (const oldName of oldNames.get(name) ?? []) kept.add(oldName)
  return Map.groupBy(writer.fields, ({ name }) => (kept.has(name) ? name : (newNames.get(name) ?? name)))
}

export const ambiguityOf = (name: string, fields: readonly AvroField[]): string =>
  `the aliases of the field '${name}' match both '${fields[0]?.name}' and '${fields[1]?.name}'`
