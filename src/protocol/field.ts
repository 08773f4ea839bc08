/** A field of a message: its type, and the versions in which it exists. notation.ts shows how to define messages. */

/** The types whose name is that of a method of Reader and Writer. */
export type Primitive =
  | 'int8'
  | 'int16'
  | 'int32'
  | 'int64'
  | 'nearest64'
  | 'bigint64'
  | 'uint16'
  | 'uint32'
  | 'float64'
  | 'bool'
  | 'uuid'

export type Type =
  | { readonly kind: Primitive }
  | { readonly kind: 'string' | 'bytes' | 'records' }
  | { readonly kind: 'array'; readonly element: AnyField }
  | { readonly kind: 'struct'; readonly shape: Shape }

/**
 * The versions in which a field exists, and what its absence means. Versions are those of the API or layout.
 */
export interface Presence {
  /** The first version with the field. */
  readonly since: number
  /** The first version that no longer has it. */
  readonly until: number
  /** The first version in which it may be null; Infinity: it never is. */
  readonly nullableSince: number
  /** In flexible versions, the number of the tagged field that holds it. */
  readonly tag: number | null
  /** The value when it is absent; undefined: the default of its type. */
  readonly default: unknown
  /** The encoder accepts values without the field, and writes its default. Other fields are required. */
  readonly isOmittable: boolean
  /** A version without the field drops it silently, even when its value is not the default. */
  readonly isIgnorable: boolean
  /** Keeps the classic encoding in flexible versions. */
  readonly isClassic: boolean
}

const always: Presence = {
  since: 0,
  until: Infinity,
  nullableSince: Infinity,
  tag: null,
  default: undefined,
  isOmittable: false,
  isIgnorable: false,
  isClassic: false,
}

/**
 * A field. `Out` is the decoded type, `In` the type that the encoder accepts, and `Omittable` says whether it
 * may be omitted there. Fields are immutable: every modifier returns a new one.
 */
export class Field<Out, In = Out, Omittable extends boolean = false> {
  readonly type: Type
  readonly presence: Presence
  /** These properties exist only for the type checker. */
  declare readonly out: Out
  declare readonly in: In
  declare readonly omittable: Omittable

  constructor(type: Type, presence: Presence = always) {
    this.type = type
    this.presence = presence
  }

  get nullable(): Field<Out | null, In | null, Omittable> {
    return this.nullableSince(0)
  }

  nullableSince(version: number): Field<Out | null, In | null, Omittable> {
    return this.with({ nullableSince: version })
  }

  since(version: number): Field<Out, In, true> {
    return this.with({ since: version, isOmittable: true })
  }

  /** Exists in the versions before this one: `until(13)` in 12, but not in 13. */
  until(version: number): Field<Out, In, true> {
    return this.with({ until: version, isOmittable: true })
  }

  /** Is a tagged field, which is only written when it is not its default (KIP-482). */
  tag(number: number): Field<Out, In, true> {
    return this.with({ tag: number, isOmittable: true })
  }

  /** Sets the default, for versions without the field and for values that omit it. */
  or(value: Out): Field<Out, In, true> {
    return this.with({ default: value, isOmittable: true })
  }

  /**
   * Versions without the field drop it whatever its value. Without `ignorable`, a value other than the
   * default fails an assertion there.
   */
  get ignorable(): Field<Out, In, Omittable> {
    return this.with({ isIgnorable: true })
  }

  /** Keeps the classic encoding in flexible versions, as the client id of the request header does. */
  get classic(): Field<Out, In, Omittable> {
    return this.with({ isClassic: true })
  }

  private with<O, I, M extends boolean>(change: Partial<Presence>): Field<O, I, M> {
    return new Field<O, I, M>(this.type, { ...this.presence, ...change })
  }
}

/** A field of any type. */
export type AnyField = Field<unknown, unknown, boolean>

/** Fields in the order of the wire. */
export type Shape = { readonly [name: string]: AnyField }
