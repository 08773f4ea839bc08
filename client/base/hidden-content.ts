/**
 * Finds the content that a walk over an array's items or an object's own enumerable names misses. A property that is
 * not enumerable does not count, because that is how a program declares that it is no data.
 */

/** Holes can hide such properties, but a walk sees a hole as undefined. `Object.keys` is slower for long arrays. */
export const hasNamedProperties = (array: readonly unknown[]): boolean =>
  Object.values(array).length > array.length

/** Ignores methods such as `Symbol.iterator`, because a method holds no data that JSON could lose. */
export function hasSymbolProperties(value: object): boolean {
  for (const symbol of Object.getOwnPropertySymbols(value)) {
    const member = Object.getOwnPropertyDescriptor(value, symbol)
    if (member?.enumerable === true && typeof member.value !== 'function') return true
  }
  return false
}

interface Inheritance {
  readonly hasPrivateFields: boolean
  readonly hasGetters: boolean
  /** The data of a prototype that is no class, as after `Object.create(defaults)`. */
  readonly dataNames: readonly string[]
}

const inheritances = new WeakMap<object, Inheritance>()

/**
 * Whether an object keeps state outside its own properties. Getters beside own properties usually derive their values
 * from those, so they count only where they are all that the object shows.
 */
export function hidesState(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null
  if (prototype === null) return false
  const { hasPrivateFields, hasGetters, dataNames } = inheritances.getOrInsertComputed(
    prototype,
    inheritanceOf,
  )
  return (
    hasPrivateFields ||
    (hasGetters && Object.keys(value).length === 0) ||
    dataNames.some((name) => !Object.hasOwn(value, name))
  )
}

function inheritanceOf(prototype: object): Inheritance {
  const chain: object[] = []
  for (let one: object | null = prototype; one !== null; one = Object.getPrototypeOf(one)) chain.push(one)
  const isClass = (one: object): boolean => Object.hasOwn(one, 'constructor')
  const membersOf = (one: object) => Object.entries(Object.getOwnPropertyDescriptors(one))
  return {
    hasPrivateFields: chain.some((one) => isClass(one) && usesPrivateFields(String(one.constructor))),
    hasGetters: chain.flatMap(membersOf).some(([name, member]) => 'get' in member && name !== '__proto__'),
    dataNames: chain
      .filter((one) => !isClass(one))
      .flatMap(membersOf)
      .filter(([, { enumerable, value }]) => enumerable === true && typeof value !== 'function')
      .map(([name]) => name),
  }
}

/** Only the source of a class shows its private fields. Private methods and static fields are no state of an instance. */
function usesPrivateFields(source: string): boolean {
  const namesOf = (pattern: RegExp) => new Set(Array.from(source.matchAll(pattern), ([, name]) => name))
  const others = namesOf(/(?:static\s+(?=#)|(?<!\.)(?=#[\p{IDC}$]+\s*\())(#[\p{IDC}$]+)/gu)
  return !namesOf(/[\p{IDC}$)\]?]\.(#[\p{IDS}$_][\p{IDC}$]*)/gu).isSubsetOf(others)
}
