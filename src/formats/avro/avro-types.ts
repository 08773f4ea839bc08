/**
 * Derives TypeScript types from Avro schemas.
 *
 * int, long, float and double are numbers; with `longs: 'bigint'` a long is a bigint. bytes and fixed are Buffers. A
 * union is the union of its branches, some of which may be wrapped (see `wrappers` in avro-notation.ts).
 * A field with a default may be omitted when writing (`AvroInput`).
 * A name refers to the record, enum or fixed type with that name anywhere in the schema, regardless
 * of its namespace; an unknown name yields `unknown`. avro-logical.ts lists the logical types that have their
 * own values.
 */
export type LogicalTypes = 'values' | 'base'
export type Longs = 'auto' | 'bigint' | 'number'

/** The options that decide the types of values, as a union: 'values' or 'base', and possibly 'bigint' and 'input'. */
type Modes = LogicalTypes | 'bigint' | 'input'

export interface Primitives {
  null: null
  boolean: boolean
  int: number
  long: number
  float: number
  double: number
  bytes: Buffer
  string: string
}

export interface RecordSchema {
  readonly type: 'record' | 'error'
  readonly name: string
  readonly fields: readonly { readonly name: string; readonly type: unknown }[]
}

export type Simplify<T> = { [K in keyof T]: T[K] }

type LastPart<N extends string> = N extends `${string}.${infer Rest}` ? LastPart<Rest> : N

/** All named types in the schema. */
type NamedIn<S> = S extends readonly (infer B)[]
  ? NamedIn<B>
  : S extends RecordSchema
    ? S | NamedIn<S['fields'][number]['type']>
    : S extends { readonly type: 'enum' | 'fixed'; readonly name: string }
      ? S
      : S extends { readonly type: 'array'; readonly items: infer I }
        ? NamedIn<I>
        : S extends { readonly type: 'map'; readonly values: infer V }
          ? NamedIn<V>
          : S extends { readonly type: infer T }
            ? NamedIn<T>
            : never

/** The named types by name. */
type NamesIn<S> = {
  [N in NamedIn<S> as N extends { readonly name: infer M extends string } ? LastPart<M> : never]: N
}

/** The value of a logical type; never when it is that of the base type. */
type LogicalValueOf<S, L extends Modes> = L extends 'base' | 'bigint' | 'input'
  ? never
  : S extends { readonly type: 'long'; readonly logicalType: 'timestamp-millis' }
    ? Date
    : S extends { readonly type: 'int'; readonly logicalType: 'date' }
      ? string
      : S extends {
            readonly type: 'bytes' | 'fixed'
            readonly logicalType: 'decimal'
            readonly precision: number
          }
        ? string
        : S extends { readonly type: 'fixed'; readonly logicalType: 'uuid'; readonly size: 16 }
          ? string
          : never

/** The type of the values of a schema. `Env` has the named types. */
export type AvroValue<S, L extends Modes = 'values', Env = NamesIn<S>> = S extends keyof Primitives
  ? [S, 'bigint'] extends ['long', L]
    ? bigint
    : Primitives[S]
  : S extends string
    ? LastPart<S> extends keyof Env
      ? AvroValue<Env[LastPart<S>], L, Env>
      : unknown
    : S extends readonly (infer B)[]
      ? BranchValue<B, AmbiguousKinds<B, B, L, Env>, L, Env>
      : S extends RecordSchema
        ? 'input' extends L
          ? RecordInput<S['fields'][number], L, Env>
          : AvroRecordValue<S['fields'], L, Env>
        : [LogicalValueOf<S, L>] extends [never]
          ? S extends { readonly type: 'enum'; readonly symbols: readonly (infer Y)[] }
            ? Y
            : S extends { readonly type: 'array'; readonly items: infer I }
              ? AvroValue<I, L, Env>[]
              : S extends { readonly type: 'map'; readonly values: infer V }
                ? { [key: string]: AvroValue<V, L, Env> }
                : S extends { readonly type: 'fixed' }
                  ? Buffer
                  : S extends { readonly type: infer T }
                    ? AvroValue<T, L, Env>
                    : unknown
          : LogicalValueOf<S, L>

/** The type of the values that can be written: like `AvroValue`, but fields with a default are optional at any depth. */
export type AvroInput<S, L extends Modes = 'values'> = AvroValue<S, L | 'input'>

/** The definition of a type that is given by name. */
type Resolved<S, Env> = S extends keyof Primitives
  ? { readonly type: S }
  : S extends string
    ? LastPart<S> extends keyof Env
      ? Env[LastPart<S>]
      : never
    : S

type UnitOfNumber = `${'time' | 'timestamp' | 'local-timestamp'}-${'millis' | 'micros' | 'nanos'}`

/** The kind of the values of a resolved branch; never for a kind that no other branch can have. */
type KindOf<S, L extends Modes> = [LogicalValueOf<S, L>] extends [never]
  ? S extends { readonly type: 'record' | 'error' | 'map' }
    ? 'object'
    : S extends { readonly type: 'string' | 'enum' }
      ? 'string'
      : S extends { readonly type: 'bytes' | 'fixed' }
        ? 'buffer'
        : S extends { readonly type: 'int' | 'long' | 'float' | 'double' }
          ? 'number'
          : never
  : LogicalValueOf<S, L> extends string
    ? 'string'
    : never

type KindsOf<B, L extends Modes, Env> = B extends unknown ? KindOf<Resolved<B, Env>, L> : never

/** The kinds that several branches have. Numbers count only when one of them has a unit. */
type AmbiguousKinds<B, All, L extends Modes, Env> = B extends unknown
  ? Exclude<
      KindsOf<B, L, Env> & KindsOf<Exclude<All, B>, L, Env>,
      [B, 'values'] extends [{ readonly logicalType: UnitOfNumber }, L] ? never : 'number'
    >
  : never

type WrapperOf<S> = S extends { readonly name: infer N extends string }
  ? LastPart<N>
  : S extends { readonly type: infer T extends string }
    ? T
    : never

type BranchValue<B, Ambiguous, L extends Modes, Env> = B extends unknown
  ? [KindsOf<B, L, Env> & (Ambiguous | ([Ambiguous] extends [never] ? never : 'object'))] extends [never]
    ? AvroValue<B, L, Env>
    : { [W in WrapperOf<Resolved<B, Env>>]: AvroValue<B, L, Env> }
  : never

export type AvroRecordValue<F extends RecordSchema['fields'], L extends Modes, Env> = Simplify<{
  -readonly [M in F[number] as M['name']]: AvroValue<M['type'], L, Env>
}>

interface WithDefault {
  readonly default: NonNullable<unknown> | null
}

type RecordInput<F extends RecordSchema['fields'][number], L extends Modes, Env> = Simplify<
  { [M in F as M extends WithDefault ? never : M['name']]: AvroValue<M['type'], L, Env> } & {
    [M in F as M extends WithDefault ? M['name'] : never]?: AvroValue<M['type'], L, Env> | undefined
  }
>
