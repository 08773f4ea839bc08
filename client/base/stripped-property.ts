/**
 * Finds a property that a validator strips. Writing it would publish what no declared type has, and updating a value
 * that was read without it would erase it.
 */
import { type Awaitable, isPromise } from './is-promise.ts'

/** A table passes a `StrippedSlot` under this symbol in the serde's context. Every copy of the client knows it. */
export const strippedSlot = Symbol.for('lograft.strippedSlot')

export interface StrippedSlot {
  /** The serde sets the path of a stored property that the decoded value lacks. */
  stripped?: string
}

type Container = Record<string, unknown>

/**
 * Returns the path of a property that the check neither returns nor reads, or null. A transform reads what it renames, so
 * the check runs a second time, under observation, if its output lacks a property.
 * @param output what `check` has returned for `input`
 * @param input parsed JSON, which is unusable afterwards
 */
export function findStripped(
  input: unknown,
  output: unknown,
  check: (value: unknown) => unknown,
): Awaitable<string | null> {
  const unread = new Set<string>()
  const firstUnread = (again: unknown): string | null => {
    // The output may hold a part of the input in a different place.
    readAll(again)
    const [path = null] = unread
    return path
  }
  try {
    observeMissing(input, output, '', unread)
    if (unread.size === 0) return null
    const again = check(input)
    return isPromise(again)
      ? Promise.resolve(again)
          .then(firstUnread)
          .catch(() => null)
      : firstUnread(again)
  } catch {
    // The check has accepted the value, so it must have edited or frozen its input.
    return null
  }
}

/** Adds each property that the output lacks to `unread`, and gives it a getter that removes it from there. */
function observeMissing(input: unknown, output: unknown, prefix: string, unread: Set<string>): void {
  if (input === output || !isPlain(input) || !isPlain(output)) return
  if (Array.isArray(input) !== Array.isArray(output)) return
  for (const name of Object.keys(input)) {
    const value = input[name]
    if (Object.hasOwn(output, name)) {
      if (typeof value === 'object') observeMissing(value, output[name], `${prefix}${name}.`, unread)
    } else if (!Array.isArray(input)) {
      const path = prefix + name
      unread.add(path)
      const get = (): unknown => {
        unread.delete(path)
        return value
      }
      Object.defineProperty(input, name, { get, set: () => unread.delete(path) })
    }
  }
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
