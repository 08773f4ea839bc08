/**
 * Matches the regular expressions of users. Where a pattern leaves several choices, the ways to match multiply, as in
 * ^(a+)+$ or ^(a|a)*$, and it may take forever. That would block the broker, so it runs with a timeout, which only
 * node:vm has. A pattern that `compileSchemaPattern` does not know matches nothing.
 */
import { type Context, createContext, Script } from 'node:vm'
import { compileSchemaPattern } from '../../formats/json-schema/json-patterns.ts'
import { invalidSchema } from '../errors.ts'

const timeoutMs = 200
/** Longer names match no pattern, because even a pattern with one choice can take quadratic time. */
const nameLengthMax = 1000

const script = new Script('JSON.stringify(names.filter((name) => expression.test(name)))')
let context: Context | null = null

/**
 * Whether a pattern may backtrack heavily. A fixed repetition is not a choice by itself, but repeats any choice inside
 * it.
 */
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
    const expression = compileSchemaPattern(pattern)
    if (!isCostly(pattern)) return new Set(usual.filter((name) => expression.test(name)))
    context ??= createContext()
    Object.assign(context, { expression, names: usual })
    return new Set(JSON.parse(script.runInContext(context, { timeout: timeoutMs })))
  } catch (error) {
    if ((error as { code?: string }).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') return new Set()
    throw invalidSchema(`the pattern '${pattern}' takes more than ${timeoutMs} ms`)
  }
}
