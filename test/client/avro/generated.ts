/** Generates Avro schemas with values, both as the client has them and as fastavro_peer.py reads them. */
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

export interface Sample {
  readonly js: unknown
  /** JSON, in which `{ $: [constructor, ...arguments] }` stands for a Python value. */
  readonly python: unknown
}

export interface Generated {
  readonly schema: unknown
  /** A later version, which can read every value of `schema`. */
  readonly evolved: unknown
  /** The name of its branch in a union. */
  readonly name: string
  /** The kind of its JavaScript values. */
  readonly kind: string
  sample(depth: number): Sample
}

const python = (...call: unknown[]): unknown => ({ $: call })
const same = (value: unknown): Sample => ({ js: value, python: value })
const floats = [0, -0, 0.1, 1e38, 1e-45, Number.NaN, 1 / 0, -1 / 0]
const texts = ['', 'a', 'é\0\n"', '😀'.repeat(40), '__proto__', 'string', '123']

export class Generator {
  readonly #random: SeededRandom
  #names = 0

  constructor(random: SeededRandom) {
    this.#random = random
  }

  type(depth: number): Generated {
    return this.#random.below(4) === 0 && depth > 0 ? this.#union(depth) : this.#branch(depth)
  }

  #branch(depth: number): Generated {
    if (depth <= 0 || this.#random.below(3) === 0) return this.#scalar()
    return this.#random.below(2) === 0 ? this.#record(depth) : this.#collection(depth)
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T
  }

  #times<T>(most: number, make: (index: number) => T): T[] {
    return Array.from({ length: this.#random.below(most + 1) }, (_, index) => make(index))
  }

  #bytes(length: number): Buffer {
    return Buffer.from(Array.from({ length }, () => this.#random.below(256)))
  }

  /** Each magnitude is equally likely, and so are its edges. */
  #integer(bitsMax: number): bigint {
    const bits = 1 + this.#random.below(bitsMax)
    const edge = 2n ** BigInt(bits - 1)
    return this.#pick([BigInt.asIntN(bits, this.#bytes(8).readBigInt64BE()), edge - 1n, -edge])
  }

  #scalar(): Generated {
    const plain = (type: string, kind: string, sample: () => Sample, evolved: unknown = type): Generated => ({
      schema: type,
      evolved,
      name: type,
      kind,
      sample,
    })
    const complex = (
      schema: { type: string; name?: string; [more: string]: unknown },
      kind: string,
      sample: () => Sample,
      evolved = schema,
    ): Generated => ({ schema, evolved, name: schema.name ?? schema.type, kind, sample })
    const integer = (bits: number) => (): Sample => {
      const value = this.#integer(bits)
      return {
        js: Number.isSafeInteger(Number(value)) ? Number(value) : value,
        python: python('int', `${value}`),
      }
    }
    const float = (round: (value: number) => number) => (): Sample => {
      const js = round(this.#pick([...floats, this.#bytes(8).readDoubleBE() || 0]))
      return { js, python: python('float', Object.is(js, -0) ? '-0' : `${js}`) }
    }
    const bytes = (js: Buffer): Sample => ({ js, python: python('bytes', js.toString('hex')) })
    const decimal = (): Sample => {
      const unscaled = this.#integer(64) * 1_000_003n
      const digits = `${unscaled < 0n ? -unscaled : unscaled}`.padStart(4, '0')
      const js = `${unscaled < 0n ? '-' : ''}${digits.slice(0, -3)}.${digits.slice(-3)}`
      return { js, python: python('decimal', js) }
    }
    const name = `n${this.#names % 2}.T${this.#names++}`
    const money = { logicalType: 'decimal', precision: 28, scale: 3 }
    return this.#pick([
      plain('null', 'null', () => same(null)),
      plain('boolean', 'boolean', () => same(this.#pick([true, false]))),
      plain('int', 'number', integer(32), 'long'),
      plain('long', 'number', integer(64)),
      plain('float', 'number', float(Math.fround), 'double'),
      plain('double', 'number', float(Number)),
      plain('string', 'string', () => same(this.#pick(texts)), 'bytes'),
      plain('bytes', 'buffer', () => bytes(this.#bytes(this.#random.below(70)))),
      complex({ type: 'fixed', name, size: 3 }, 'buffer', () => bytes(this.#bytes(3))),
      complex({ type: 'enum', name, symbols: ['A', 'B'] }, 'string', () => same(this.#pick(['A', 'B'])), {
        type: 'enum',
        name,
        symbols: ['C', 'B'],
        default: 'C',
      }),
      complex({ type: 'bytes', ...money }, 'string', decimal),
      complex({ type: 'fixed', name, size: 12, ...money }, 'string', decimal),
      complex({ type: 'long', logicalType: 'timestamp-millis' }, 'date', () => {
        const ms = Number(this.#integer(45))
        return { js: new Date(ms), python: python('timestamp', ms) }
      }),
      complex({ type: 'string', logicalType: 'uuid' }, 'string', () => {
        const js = this.#bytes(16)
          .toString('hex')
          .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
        return { js, python: python('uuid', js) }
      }),
      complex({ type: 'int', logicalType: 'time-millis' }, 'number', () => {
        const js = this.#pick([0, 86_399_999, this.#random.below(86_400_000)])
        return { js, python: python('time', js) }
      }),
      complex({ type: 'int', logicalType: 'date' }, 'string', () => {
        const js = new Date(Number(this.#integer(20)) * 86_400_000).toISOString().slice(0, 10)
        return { js, python: python('date', js) }
      }),
    ])
  }

  #collection(depth: number): Generated {
    const item = this.type(depth - 1)
    const [name, inner] = this.#pick([
      ['array', 'items'],
      ['map', 'values'],
    ] as const)
    return {
      schema: { type: name, [inner]: item.schema },
      evolved: { type: name, [inner]: item.evolved },
      name,
      kind: name === 'map' ? 'object' : name,
      sample: (left) => {
        const items = this.#times(3, (index) => [texts[index * 2] ?? '', item.sample(left)] as const)
        if (name === 'map') return objectOf(items)
        return { js: items.map(([, { js }]) => js), python: items.map(([, one]) => one.python) }
      },
    }
  }

  #record(depth: number): Generated {
    const name = `n${this.#names % 2}.T${this.#names++}`
    const fields = this.#times(4, () => this.type(depth - 1))
    const sample = (left: number): Sample =>
      objectOf(fields.map((field, index) => [`f${index}`, field.sample(left)]))
    const self = { schema: name, evolved: name, name, kind: 'object', sample }
    if (this.#random.below(3) === 0) {
      const next = ['null', name]
      const link = (left: number): Sample =>
        left === 0 ? same(null) : inBranch(self, sample(left - 1), false)
      fields.push({ ...self, schema: next, evolved: next, sample: link })
    }
    const added = { name: 'added', type: 'long', default: 7 }
    const evolved = fields.map((field, index) => ({
      name: `g${index}`,
      aliases: [`f${index}`],
      type: field.evolved,
    }))
    return {
      ...self,
      schema: {
        type: 'record',
        name,
        fields: fields.map((field, index) => ({ name: `f${index}`, type: field.schema })),
      },
      evolved: { type: 'record', name, fields: [added, ...evolved.slice(this.#random.below(2)).reverse()] },
    }
  }

  /**
   * A union has one type of number at most, because a plain number does not tell its branch. It does not have both
   * string and bytes, because fastavro resolves to the first of them, whereas Java prefers the same type.
   */
  #union(depth: number): Generated {
    const all = [this.#branch(depth - 1), ...this.#times(4, () => this.#branch(depth - 1))]
    const clashes = (a: Generated, b: Generated): boolean =>
      a.name === b.name ||
      [a, b].every(({ kind }) => kind === 'number') ||
      [a, b].every(({ name }) => /^(string|bytes)$/.test(name))
    const branches = all.filter((one, index) => !all.slice(0, index).some((other) => clashes(one, other)))
    const shared = new Set(
      branches
        .filter((one) => branches.some((other) => other !== one && other.kind === one.kind))
        .map(({ kind }) => kind),
    )
    if (shared.size > 0) shared.add('object')
    return {
      schema: branches.map(({ schema }) => schema),
      // A promotion could make two branches equal.
      evolved: branches.map(({ schema, evolved }) => (typeof schema === 'string' ? schema : evolved)),
      name: 'union',
      kind: 'union',
      sample: (left) => {
        const branch = this.#pick(branches)
        return inBranch(branch, branch.sample(left), shared.has(branch.kind))
      },
    }
  }
}

function inBranch({ name }: Generated, sample: Sample, isWrapped: boolean): Sample {
  const js = isWrapped ? { [name.replace(/.*\./, '')]: sample.js } : sample.js
  return { js, python: python('branch', name, sample.python) }
}

function objectOf(entries: readonly (readonly [string, Sample])[]): Sample {
  const part = (side: keyof Sample) => Object.fromEntries(entries.map(([key, sample]) => [key, sample[side]]))
  return { js: part('js'), python: part('python') }
}
