/**
 * Patterns of users. Where one leaves several choices, the ways to match multiply, as in ^(a+)+$ or ^(a|a)*$,
 * and it may take for ever. That would hold up the broker, so it runs with a limit, which only node:vm has.
 * Patterns are those of ECMAScript; one that it does not know matches nothing.
 */
import { type Context, createContext, Script } from 'node:vm'
import { invalidSchema } from '../errors.ts'

const timeoutMs = 200
/** The time that one choice takes grows with the square of this. */
const nameLengthMax = 1000

const script = new Script('JSON.stringify(names.filter((name) => new RegExp(pattern, "u").test(name)))')
let context: Context | null = null

/** A fixed number of repetitions is no choice by itself, but repeats the one in it. */
export function isCostly(pattern: string): boolean {
  const choices = pattern.match(/[*+?|]|\{\d+,/g)?.length ?? 0
  return choices > 1 || (choices === 1 && /\{\d+\}/.test(pattern))
}

/**
 * The names that match.
 * @throws RegistryError 42201 when that takes too long
 */
export function matchingNames(pattern: string, names: readonly string[]): ReadonlySet<string> {
  const usual = names.filter((name) => name.length <= nameLengthMax)
  try {
    if (!isCostly(pattern)) {
      const expression = new RegExp(pattern, 'u')
      return new Set(usual.filter((name) => expression.test(name)))
    }
    context ??= createContext()
    Object.assign(context, { pattern, names: usual })
    return new Set(JSON.parse(script.runInContext(context, { timeout: timeoutMs })))
  } catch (error) {
    if ((error as { code?: string }).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') return new Set()
    throw invalidSchema(`the pattern '${pattern}' takes more than ${timeoutMs} ms`)
  }
}
