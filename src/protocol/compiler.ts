/**
 * Compiles a definition in the notation into functions. The code for one version and one direction is emitted
 * as source, without branches on the version, and compiled by the engine: 7 times as fast as composed
 * closures. Each struct has a function of its own, small enough to be optimised.
 *
 * The object literal of a struct has the same keys in the same order in all versions, so that handlers see a
 * single hidden class.
 */
import { assert } from '../base/assert.ts'
import type { Reader } from '../base/bytes.ts'
import { zeroUuid } from '../base/uuid.ts'
import type { Writer } from '../base/writer.ts'
import type { AnyField, Shape, Type } from './field.ts'

/** The version that code is emitted for. */
export interface Target {
  /** For error messages. */
  readonly name: string
  readonly version: number
  readonly isFlexible: boolean
}

export function compileDecoder<T>(shape: Shape, target: Target): (reader: Reader) => T {
  const emitter = new DecoderEmitter(target)
  return emitter.compile(emitter.struct(shape, '')) as (reader: Reader) => T
}

export function compileEncoder<T>(shape: Shape, target: Target): (writer: Writer, value: T) => void {
  const emitter = new EncoderEmitter(target)
  return emitter.compile(emitter.struct(shape, '')) as (writer: Writer, value: T) => void
}

class Emitter {
  readonly target: Target
  protected readonly functions: string[] = []
  constructor(target: Target) {
    this.target = target
  }

  /** @param main the name of the function to return */
  compile(main: string): unknown {
    const source = `'use strict'\n${this.functions.join('\n')}\nreturn ${main}`
    // The source consists of names, versions and defaults of definitions in this code, and never of decoded
    // bytes.
    return new Function('fail', 'none', source)((path: string, what: string) => {
      assert(false, `${this.target.name} v${this.target.version}: ${path} ${what}`)
    }, Buffer.alloc(0))
  }

  protected define(parameters: string, body: readonly string[]): string {
    const name = `f${this.functions.length}`
    this.functions.push(`function ${name}(${parameters}) {\n  ${body.join('\n  ')}\n}`)
    return name
  }

  protected isPresent(field: AnyField): boolean {
    const { since, until, tag } = field.presence
    const { version, isFlexible } = this.target
    return version >= since && version < until && (tag === null || isFlexible)
  }

  protected isNullable(field: AnyField): boolean {
    return this.target.version >= field.presence.nullableSince
  }

  /** Whether lengths have the compact encoding (KIP-482). */
  protected isCompact(field: AnyField): boolean {
    return this.target.isFlexible && !field.presence.isClassic
  }

  /** The method of Reader and Writer for strings, bytes and counts. */
  protected method(field: AnyField, of: 'String' | 'Bytes' | 'Count'): string {
    const nullable = this.isNullable(field) && of !== 'Count' ? 'Nullable' : ''
    const name = `${this.isCompact(field) ? 'Compact' : ''}${nullable}${of}`
    return name.charAt(0).toLowerCase() + name.slice(1)
  }

  /** The source of an absent field's value. */
  protected defaultOf(field: AnyField): string {
    const value = field.presence.default
    if (value !== undefined) return literal(value)
    if (field.presence.nullableSince !== Infinity) return 'null'
    return this.zeroOf(field.type)
  }

  private zeroOf(type: Type): string {
    switch (type.kind) {
      case 'bool':
        return 'false'
      case 'bigint64':
        return '0n'
      case 'string':
        return "''"
      case 'uuid':
        return quote(zeroUuid)
      case 'bytes':
        return 'none'
      case 'records':
      case 'array':
        return '[]'
      case 'struct': {
        const fields = Object.entries(type.shape)
        return `{ ${fields.map(([name, field]) => `${name}: ${this.defaultOf(field)}`).join(', ')} }`
      }
      default:
        return '0'
    }
  }

  /** The source of a condition: `value`, itself source, is not the default. */
  protected isNotDefault(field: AnyField, value: string): string {
    const fallback = this.defaultOf(field)
    if (fallback === 'null') return `${value} !== null`
    switch (field.type.kind) {
      case 'bytes':
      case 'records':
      case 'array':
        return `(${value} === null || ${value}.length !== 0)`
      case 'struct': {
        const fields = Object.entries(field.type.shape)
        const conditions = fields.map(([name, inner]) => {
          const at = `${value}.${name}`
          return `(${at} !== undefined && ${this.isNotDefault(inner, at)})`
        })
        return `(${conditions.join(' || ') || 'false'})`
      }
      default:
        return `${value} !== ${fallback}`
    }
  }

  /** The tagged fields of this version in the ascending order that the wire requires. */
  protected tagged(shape: Shape): [string, AnyField, number][] {
    const found: [string, AnyField, number][] = []
    for (const [name, field] of Object.entries(shape)) {
      if (field.presence.tag !== null && this.isPresent(field)) found.push([name, field, field.presence.tag])
    }
    return found.sort((a, b) => a[2] - b[2])
  }
}

class DecoderEmitter extends Emitter {
  struct(shape: Shape, path: string): string {
    const body: string[] = []
    const { isFlexible } = this.target
    for (const [name, field] of Object.entries(shape)) {
      const at = join(path, name)
      const isInline = this.isPresent(field) && field.presence.tag === null
      const isTagged = this.isPresent(field) && field.presence.tag !== null
      const value = isInline ? this.read(field, at) : this.defaultOf(field)
      body.push(`${isTagged ? 'let' : 'const'} ${local(name)} = ${value}`)
    }
    if (isFlexible) body.push(...this.readTags(shape, path))
    body.push(
      `return { ${Object.keys(shape)
        .map((name) => `${name}: ${local(name)}`)
        .join(', ')} }`,
    )
    return this.define('r', body)
  }

  private readTags(shape: Shape, path: string): string[] {
    const tagged = this.tagged(shape)
    const at = quote(join(path, 'tagged fields'))
    if (tagged.length === 0) return [`r.skipTags(${at})`]
    const cases = tagged.map(
      ([name, field, tag]) => `case ${tag}: ${local(name)} = ${this.read(field, join(path, name))}; break`,
    )
    return [
      `for (let n = r.tagCount(${at}); n > 0; n--) {`,
      `  const tag = r.uvarint(${at}), size = r.uvarint(${at}), start = r.position`,
      '  switch (tag) {',
      ...cases.map((line) => `    ${line}`),
      `    default: r.skip(size, ${at})`,
      '  }',
      `  if (r.position - start !== size) r.fail('a wrong size of tag ' + tag + ' in', ${at})`,
      '}',
    ]
  }

  /** The source of an expression that reads the field. */
  private read(field: AnyField, path: string): string {
    const at = quote(path)
    const { type } = field
    switch (type.kind) {
      case 'string':
        return `r.${this.method(field, 'String')}(${at})`
      case 'bytes':
        return `r.${this.method(field, 'Bytes')}(${at})`
      case 'records':
        return `${this.records(field, at)}(r)`
      case 'array':
        return `${this.array(field, type.element, path)}(r)`
      case 'struct': {
        const read = `${this.struct(type.shape, path)}(r)`
        return this.isNullable(field) ? `r.int8(${at}) < 0 ? null : ${read}` : read
      }
      default:
        return `r.${type.kind}(${at})`
    }
  }

  private records(field: AnyField, at: string): string {
    const read = this.isCompact(field) ? 'compactNullableBytes' : 'nullableBytes'
    return this.define('r', [
      `const bytes = r.${read}(${at})`,
      `if (bytes === null) return ${this.isNullable(field) ? 'null' : '[]'}`,
      'return bytes.length === 0 ? [] : [bytes]',
    ])
  }

  private array(field: AnyField, element: AnyField, path: string): string {
    const size = Math.max(this.sizeMin(element), 1)
    const isNullable = this.isNullable(field)
    const item = this.read(element, path)
    return this.define('r', [
      `const count = r.${this.method(field, 'Count')}(${size}, ${isNullable}, ${quote(path)})`,
      ...(isNullable ? ['if (count < 0) return null'] : []),
      // Most lists have one item, and a `push` would reserve memory for 17.
      `if (count === 1) return [${item}]`,
      'const list = []',
      `for (let i = 0; i < count; i++) list.push(${item})`,
      'return list',
    ])
  }

  /** The least number of bytes that a field takes in this version. */
  private sizeMin(field: AnyField): number {
    const { type } = field
    switch (type.kind) {
      case 'int8':
      case 'bool':
        return 1
      case 'int16':
      case 'uint16':
        return 2
      case 'int32':
      case 'uint32':
        return 4
      case 'uuid':
        return 16
      case 'string':
        return this.isCompact(field) ? 1 : 2
      case 'bytes':
      case 'records':
      case 'array':
        return this.isCompact(field) ? 1 : 4
      case 'struct': {
        if (this.isNullable(field)) return 1
        let size = this.target.isFlexible ? 1 : 0
        for (const inner of Object.values(type.shape)) {
          if (this.isPresent(inner) && inner.presence.tag === null) size += this.sizeMin(inner)
        }
        return size
      }
      default:
        return 8
    }
  }
}

class EncoderEmitter extends Emitter {
  struct(shape: Shape, path: string): string {
    const body: string[] = []
    for (const [name, field] of Object.entries(shape)) {
      const at = join(path, name)
      if (!this.isPresent(field)) {
        if (!field.presence.isIgnorable) body.push(this.checkAbsent(name, field, at))
        continue
      }
      body.push(`let ${local(name)} = o.${name}`)
      if (field.presence.tag !== null) continue
      if (field.presence.isOmittable) {
        body.push(`if (${local(name)} === undefined) ${local(name)} = ${this.defaultOf(field)}`)
      }
      body.push(this.write(field, local(name), at))
    }
    if (this.target.isFlexible) body.push(...this.writeTags(shape, path))
    return this.define('w, o', body)
  }

  private checkAbsent(name: string, field: AnyField, path: string): string {
    const value = `o.${name}`
    const condition = `${value} !== undefined && ${this.isNotDefault(field, value)}`
    return `if (${condition}) fail(${quote(path)}, 'exists in this version')`
  }

  private writeTags(shape: Shape, path: string): string[] {
    const tagged = this.tagged(shape)
    if (tagged.length === 0) return ['w.uvarint(0)']
    const body = ['let n = 0']
    for (const [name, field, tag] of tagged) {
      const isSet = `${local(name)} !== undefined && ${this.isNotDefault(field, local(name))}`
      body.push(`const has${tag} = ${isSet}`, `if (has${tag}) n++`)
    }
    body.push('w.uvarint(n)')
    for (const [name, field, tag] of tagged) {
      body.push(`if (has${tag}) {`, `  w.uvarint(${tag})`, '  const mark = w.beginSized()')
      body.push(`  ${this.write(field, local(name), join(path, name))}`, '  w.endSized(mark)', '}')
    }
    return body
  }

  /** The source of statements that write `value`, itself source. */
  private write(field: AnyField, value: string, path: string): string {
    const write = this.writePresent(field, value, path)
    if (field.presence.nullableSince === Infinity || this.isNullable(field)) return write
    return `if (${value} === null) fail(${quote(path)}, 'is not null in this version')\n  ${write}`
  }

  private writePresent(field: AnyField, value: string, path: string): string {
    const { type } = field
    switch (type.kind) {
      case 'string':
        return `w.${this.method(field, 'String')}(${value})`
      case 'bytes':
        return `w.${this.method(field, 'Bytes')}(${value})`
      case 'records':
        return `${this.records(field)}(w, ${value})`
      case 'array':
        return `${this.array(field, type.element, path)}(w, ${value})`
      case 'struct': {
        const write = `${this.struct(type.shape, path)}(w, ${value})`
        return this.isNullable(field)
          ? `if (${value} === null) w.int8(-1); else { w.int8(1); ${write} }`
          : write
      }
      default:
        return `w.${type.kind}(${value})`
    }
  }

  /** The source of a statement that writes the count of an array or of bytes. */
  private count(field: AnyField, count: string): string {
    return this.isCompact(field) ? `w.uvarint(${count} + 1)` : `w.int32(${count})`
  }

  private records(field: AnyField): string {
    return this.define('w, list', [
      ...(this.isNullable(field) ? [`if (list === null) { ${this.count(field, '-1')}; return }`] : []),
      'let size = 0',
      'for (let i = 0; i < list.length; i++) size += list[i].length',
      this.count(field, 'size'),
      'w.spliceBuffers(list)',
    ])
  }

  private array(field: AnyField, element: AnyField, path: string): string {
    return this.define('w, list', [
      ...(this.isNullable(field) ? [`if (list === null) { ${this.count(field, '-1')}; return }`] : []),
      this.count(field, 'list.length'),
      `for (let i = 0; i < list.length; i++) { const item = list[i]; ${this.write(element, 'item', path)} }`,
    ])
  }
}

/**
 * Fields are local variables of the emitted function. The prefix keeps them apart from keywords and from
 * other names of the emitted code.
 */
function local(name: string): string {
  return `$${name}`
}

function join(path: string, name: string): string {
  return path === '' ? name : `${path}.${name}`
}

function quote(text: string): string {
  return JSON.stringify(text)
}

function literal(value: unknown): string {
  if (typeof value === 'bigint') return `${value}n`
  assert(!Buffer.isBuffer(value), 'a field of bytes has no default but empty bytes or null')
  return JSON.stringify(value)
}
