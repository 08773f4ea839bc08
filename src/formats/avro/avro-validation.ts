/**
 * The rules for a new schema. They are those of Avro's Java library, which Confluent's registry applies; avsc rejects
 * valid defaults and names.
 * @source org.apache.avro.Schema (1.12), isValidDefault and NameValidator.UTF_VALIDATOR
 */
import { isAcceptedDefault } from './avro-defaults.ts'
import {
  type AvroType,
  branchName,
  type NamedType,
  primitives,
  type RecordType,
  typesIn,
  valueExcerpt,
} from './avro-model.ts'

const identifier = /^[\p{L}_][\p{L}\p{Nd}_]*$/u

/** @throws Error that names the invalid part */
export function validateType(root: AvroType): void {
  for (const type of typesIn([root])) {
    if ('name' in type) validateNamed(type)
    if (type.kind !== 'union') continue
    if (type.branches.some(({ kind }) => kind === 'union')) throw new Error('a union contains a union')
    checkUnique(type.branches.map(branchName), 'a union has the branch')
  }
}

function validateNamed(type: NamedType): void {
  const { name, attributes } = type
  const isValid =
    typeof attributes.name === 'string' && name.split('.').every((part) => identifier.test(part))
  if (!isValid || primitives.has(name)) throw new Error(`invalid name: ${valueExcerpt(name)}`)
  if (type.kind === 'record') validateFields(type)
  else if (type.kind === 'fixed') {
    if (attributes.size !== (type.size | 0) || type.size < 0) throw new Error(`invalid size of ${name}`)
  } else {
    if (!Array.isArray(attributes.symbols)) throw new Error(`the symbols of ${name} are not an array`)
    for (const symbol of attributes.symbols) checkName(symbol, `symbol of ${name}`)
    checkUnique(type.symbols, `the enum ${name} has the symbol`)
    if (typeof attributes.default === 'string' && !type.symbols.includes(attributes.default))
      throw new Error(
        `the default ${valueExcerpt(attributes.default)} of the enum ${name} is not one of its symbols`,
      )
  }
}

function validateFields(record: RecordType): void {
  checkUnique(
    record.fields.map(({ name }) => name),
    `the record ${record.name} has the field`,
  )
  for (const { name, type, attributes } of record.fields) {
    checkName(attributes.name, `field name in ${record.name}`)
    const { order = 'ascending', default: given } = attributes
    if (typeof order !== 'string' || !/^(ascending|descending|ignore)$/i.test(order))
      throw new Error(`invalid order of the field '${name}': ${valueExcerpt(order)}`)
    if (given !== undefined && !isAcceptedDefault(type, given))
      throw new Error(`the default ${valueExcerpt(given)} of the field '${name}' does not match its type`)
  }
}

function checkName(name: unknown, what: string): void {
  if (typeof name !== 'string' || !identifier.test(name))
    throw new Error(`invalid ${what}: ${valueExcerpt(name)}`)
}

function checkUnique(names: readonly string[], what: string): void {
  const seen = new Set<string>()
  for (const name of names) {
    if (seen.has(name)) throw new Error(`${what} "${name}" twice`)
    seen.add(name)
  }
}
