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

/** Yields inputs for the check, and gets each one's output, or `refused`. */
type Search = Generator<unknown, Path | undefined, unknown>

const refused = Symbol('refused')
/** A name and a value that no check knows. */
const probe = 'lograft.probe'
/** Each probed property costs up to two runs of the check. */
const probedMax = 100

/**
 * Returns the path of a property that the check neither returns nor uses, or null. A transform uses what it renames, so
 * the check runs again if its output lacks a property.
 */
export function findStripped(value: CheckedValue): Awaitable<string | null> {
  const missing: Path[] = []
  collectMissing(value.newInput(), value.output, [], missing)
  return missing.length === 0 ? null : runSearch(search(value, missing), value.check)
}

function* search(value: CheckedValue, missing: readonly Path[]): Search {
  const unread = new Set(missing)
  const observed = value.newInput()
  for (const path of missing) observe(holderOf(observed, path), nameOf(path), () => unread.delete(path))
  const output = yield observed
  // The check has accepted the value, so it must have objected to the getters.
  if (output === refused) return undefined
  // The output may hold a part of the input in a different place.
  readAll(output)
  const [first] = unread
  return first ?? (yield* searchByEffect(value, missing))
}

/** A check that copies its input reads every property, so only its output tells which of them it uses. */
function* searchByEffect({ newInput, output }: CheckedValue, missing: readonly Path[]): Search {
  // Only a check that reads an unknown property and then drops it is such a check.
  const copied = new Set<Container>()
  const extended = newInput()
  const holders = missing.map((path) => holderOf(extended, path))
  for (const holder of new Set(holders)) {
    holder[probe] = probe
    observe(holder, probe, () => copied.add(holder))
  }
  if (!isDeepStrictEqual(yield extended, output)) return undefined
  const suspects = missing.filter((_, at) => copied.has(holders[at] as Container))
  // The items of a list are checked alike, so one stands for all.
  const byShape = new Map(suspects.map((path) => [path.join('.').replace(/\b\d+\b/g, ''), path]))
  for (const path of byShape.values().take(probedMax)) {
    const without = newInput()
    delete holderOf(without, path)[nameOf(path)]
    if (!isDeepStrictEqual(yield without, output)) continue
    // The value may have been the property's default.
    const changed = newInput()
    holderOf(changed, path)[nameOf(path)] = probe
    if (isDeepStrictEqual(yield changed, output)) return path
  }
  return undefined
}

/** Stays synchronous if the check is. */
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

/** An instance of a class may keep its input in private fields. Objects of a different realm, as under jest, count. */
function isPlain(value: unknown): value is Container {
  if (typeof value !== 'object' || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null
}
