/**
 * Finds a property that a validator strips. Writing it would publish what no declared type has, and updating a value
 * that was read without it would erase it.
 */
import { isDeepStrictEqual } from 'node:util'
import { type Awaitable, andThen, isPromise } from './is-promise.ts'

/** A table passes a `StrippedSlot` under this symbol in the serde's context. Every copy of the client knows it. */
export const strippedSlot = Symbol.for('lograft.strippedSlot')

export interface StrippedSlot {
  /** The serde sets the path of a stored property that the decoded value lacks. */
  stripped?: string
  /** The serde sets the path of a stored number that the decoded value has only rounded; '' for the whole value. */
  rounded?: string
}

type Container = Record<string, unknown>

/** The names and indexes that lead to a property. */
type Path = readonly string[]

export interface CheckedValue {
  readonly check: (value: unknown) => unknown
  /** Parses the value's JSON again, because a check may edit its input. */
  readonly newInput: () => unknown
  /** What `check` has returned. */
  readonly output: unknown
}

/**
 * A search yields inputs, and is resumed with the check's output for each, or with `refused` if the check threw. It is
 * a generator so that the same code serves synchronous and asynchronous checks.
 */
type Search = Generator<unknown, Path | undefined, unknown>

const refused = Symbol('refused')
/** A sentinel that no schema declares. It serves as the name of an unknown property, and as a replacement value. */
const probe = 'lograft.probe'
/** The most properties that `searchByEffect` tests in one value. Each costs up to two runs of the check. */
const probedMax = 100

/**
 * Returns the path of a property that the check neither returns nor uses, or null. A property that is missing from the
 * output may have been renamed by a transform, so the check then runs again to show whether it uses the property.
 */
export function findStripped(value: CheckedValue): Awaitable<string | null> {
  const missing: Path[] = []
  collectMissing(value.newInput(), value.output, [], missing)
  return missing.length === 0 ? null : runSearch(search(value, missing), value.check)
}

/** Runs the check with getters on the missing properties. A property that it never reads is stripped. */
function* search(value: CheckedValue, missing: readonly Path[]): Search {
  const unread = new Set(missing)
  const observed = value.newInput()
  for (const path of missing) observe(holderOf(observed, path), nameOf(path), () => unread.delete(path))
  const output = yield observed
  // The check accepted the same data before, so it rejects getters, and this run proves nothing.
  if (output === refused) return undefined
  // The check may have moved an input object into its output unread. Reading the output triggers those getters.
  readAll(output)
  const [first] = unread
  return first ?? (yield* searchByEffect(value, missing))
}

/**
 * A check that copies its input triggers every getter. For such a check, a property is stripped if neither deleting it
 * nor replacing its value changes the output.
 */
function* searchByEffect({ newInput, output }: CheckedValue, missing: readonly Path[]): Search {
  // An added property detects copying: the check reads it, although no schema declares it, and the output stays the same.
  const copied = new Set<Container>()
  const extended = newInput()
  const holders = missing.map((path) => holderOf(extended, path))
  for (const holder of new Set(holders)) {
    holder[probe] = probe
    observe(holder, probe, () => copied.add(holder))
  }
  if (!isDeepStrictEqual(yield extended, output)) return undefined
  const suspects = missing.filter((_, at) => copied.has(holders[at] as Container))
  // Paths that differ only in array indexes are tested once, so the number of runs does not grow with an array's length.
  const byShape = new Map(suspects.map((path) => [path.join('.').replace(/\b\d+\b/g, ''), path]))
  for (const path of byShape.values().take(probedMax)) {
    const without = newInput()
    delete holderOf(without, path)[nameOf(path)]
    if (!isDeepStrictEqual(yield without, output)) continue
    // Deleting a used property also changes nothing if its value equals its default, so a different value is tried.
    const changed = newInput()
    holderOf(changed, path)[nameOf(path)] = probe
    if (isDeepStrictEqual(yield changed, output)) return path
  }
  return undefined
}

/** Runs the check on each input that the search yields. It returns a promise only if the check does. */
function runSearch(steps: Search, check: CheckedValue['check'], output?: unknown): Awaitable<string | null> {
  const step = steps.next(output)
  if (step.done === true) return step.value?.join('.') ?? null
  return andThen(outputOf(check, step.value), (next) => runSearch(steps, check, next))
}

function outputOf(check: CheckedValue['check'], input: unknown): unknown {
  try {
    const output = check(input)
    return isPromise(output) ? Promise.resolve(output).catch(() => refused) : output
  } catch {
    return refused
  }
}

function collectMissing(input: unknown, output: unknown, prefix: Path, missing: Path[]): void {
  if (!isPlain(input) || !isPlain(output)) return
  if (Array.isArray(input) !== Array.isArray(output)) return
  for (const name of Object.keys(input)) {
    const value = input[name]
    if (Object.hasOwn(output, name)) {
      if (typeof value === 'object') collectMissing(value, output[name], [...prefix, name], missing)
    } else if (!Array.isArray(input)) missing.push([...prefix, name])
  }
}

const nameOf = (path: Path): string => path.at(-1) ?? ''

/** Returns the object that has the property. */
function holderOf(root: unknown, path: Path): Container {
  return path.slice(0, -1).reduce((holder, name) => holder[name] as Container, root as Container)
}

function observe(holder: Container, name: string, onUse: () => void): void {
  let value = holder[name]
  Object.defineProperty(holder, name, {
    get() {
      onUse()
      return value
    },
    set(next: unknown) {
      onUse()
      value = next
    },
  })
}

function readAll(root: unknown): void {
  const reached = new Set([root])
  // The loop also visits what it adds.
  for (const value of reached) {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
    const parts = value instanceof Map || value instanceof Set ? value.values() : Object.values(value)
    for (const part of parts) reached.add(part)
  }
}

/**
 * Whether the value is an array or a plain object, also of a different realm, as under jest. Instances of classes are not
 * compared, because they may keep properties in private fields.
 */
function isPlain(value: unknown): value is Container {
  if (typeof value !== 'object' || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null
}
