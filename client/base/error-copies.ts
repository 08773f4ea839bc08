/**
 * A process can hold two copies of the client: under jest when it uses both `require` and `import`, or when two
 * versions are installed. `instanceof` must not depend on which of them has thrown an error.
 */

interface ErrorClass {
  readonly name: string
  readonly prototype: object
}

const brand = Symbol.for('lograft.KafkaError')

/** Lets `base` and its subclasses accept instances of the classes with the same names in a different copy. */
export function recognizeCopies(base: ErrorClass): void {
  function hasInstance(this: ErrorClass, value: unknown): boolean {
    if (typeof value !== 'object' || value === null || !(brand in value)) return false
    if (inherits(value, base)) return inherits(value, this)
    return classNames(value).includes(sourceName(this))
  }
  Object.defineProperty(base.prototype, brand, { value: true })
  Object.defineProperty(base, Symbol.hasInstance, { value: hasInstance })
}

function inherits(value: object, { prototype }: ErrorClass): boolean {
  return Object.prototype.isPrototypeOf.call(prototype, value)
}

function classNames(value: object): string[] {
  const prototype = Object.getPrototypeOf(value) as object
  return brand in prototype ? [sourceName(prototype.constructor), ...classNames(prototype)] : []
}

/** A bundler may prefix the name of a class with an underscore, or number it. */
const sourceName = ({ name }: ErrorClass): string => name.replace(/^_|\d+$/g, '')
