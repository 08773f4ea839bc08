/**
 * Describes what an application has thrown, for logs, dead letters, spans and hooks. That may be any value, such as a
 * cyclic one or one whose getters throw, and its message may be a whole record.
 */
import { isError } from '../../src/base/errors.ts'

/** One error of a `FailureDescription`. */
export interface FailureCause {
  /** The class, such as `TypeError`; for a primitive value its type, such as `string`. */
  readonly className: string
  /** The property `code`, such as `ECONNREFUSED`; null without one. */
  readonly code: string | null
  /** At most 1,000 characters. For an object without a message, its first properties. */
  readonly message: string
}

/** A bounded description of a thrown value. It is plain data, which JSON can represent. */
export interface FailureDescription extends FailureCause {
  /** Up to eight errors behind this one, from `cause` and `errors`, the nearest first. */
  readonly causes: readonly FailureCause[]
  /** The message, followed by what the causes add to it; at most 1,000 characters. */
  readonly reason: string
  /** The stack traces of the error and its causes; at most 8,000 characters. Control characters in them are escaped. */
  readonly stack: string
}

const nameLengthMax = 100
const messageLengthMax = 1_000
const stackLengthMax = 8_000
const causesMax = 8
const propertiesMax = 10

/** Never throws. */
export function describeFailure(thrown: unknown): FailureDescription {
  const chain = chainOf(thrown)
  const own = summaryOf(thrown)
  const causes = chain.slice(1).map(summaryOf)
  // The code of an error has a field of its own, and programs compare the reason with the message.
  const head = own.message !== '' && attempt(() => isError(thrown)) ? own.message : textOf(own)
  // Each trace has an equal share, so that a long one does not displace the root cause.
  const share = Math.floor(stackLengthMax / chain.length) - 1
  const traces = [own, ...causes].map((one, at) => {
    const title = `${at === 0 ? '' : 'Caused by: '}${titleOf(one)}`
    return clip([clip(oneLine(title), share / 2), ...framesOf(chain[at])].join('\n'), share)
  })
  return { ...own, causes, reason: reasonOf(head, causes), stack: traces.join('\n') }
}

/** Escapes line breaks and the characters that control a terminal or the direction of text. */
export function oneLine(text: string): string {
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (character) =>
    character === '\n' ? '\\n' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** Inspects a thrown value. Returns undefined if that throws, as even `instanceof` does for a revoked proxy. */
export function attempt<T>(inspect: () => T): T | undefined {
  try {
    return inspect()
  } catch {
    return undefined
  }
}

const isObject = (value: unknown): value is object => Object(value) === value

const read = (value: unknown, key: string | number): unknown =>
  isObject(value) ? attempt((): unknown => Reflect.get(value, key)) : undefined

/** Does not split a surrogate pair. */
const clip = (text: string, lengthMax: number): string =>
  text.length <= lengthMax ? text : text.slice(0, lengthMax).replace(/[\ud800-\udbff]$/, '')

/** The value and its distinct causes, breadth first. */
function chainOf(thrown: unknown): unknown[] {
  const chain = new Set([thrown])
  for (const value of chain) {
    const errors = read(value, 'errors')
    const members = Array.from({ length: causesMax }, (_, at) => read(errors, at))
    for (const cause of [read(value, 'cause'), ...members])
      if (cause !== undefined && cause !== null && chain.size <= causesMax) chain.add(cause)
  }
  return [...chain]
}

function summaryOf(value: unknown): FailureCause {
  const code = read(value, 'code')
  return {
    className: clip(classOf(value), nameLengthMax),
    code: typeof code === 'string' || typeof code === 'number' ? clip(String(code), nameLengthMax) : null,
    message: clip(messageOf(value), messageLengthMax),
  }
}

/** An error's `name` outlasts a minifier, but many subclasses do not set it. */
function classOf(value: unknown): string {
  if (!isObject(value)) return value === null ? 'null' : typeof value
  const name = read(value, 'name')
  const names = [name === 'Error' ? '' : name, read(read(value, 'constructor'), 'name'), name]
  return names.find((one): one is string => typeof one === 'string' && one !== '') ?? 'Object'
}

function messageOf(value: unknown): string {
  if (!isObject(value)) return String(value)
  const message = read(value, 'message')
  if (message !== undefined) return isObject(message) ? propertiesOf(message) : messageOf(message)
  return propertiesOf(value)
}

/** Leaves out nested objects, which may be large or hold credentials, as the request of an HTTP client does. */
function propertiesOf(value: object): string {
  const keys = ArrayBuffer.isView(value) ? [] : (attempt(() => Object.keys(value)) ?? [])
  const shown = keys.slice(0, propertiesMax).map((key) => {
    const property = read(value, key)
    return `${clip(key, nameLengthMax)}: ${isObject(property) ? '...' : clip(String(property), messageLengthMax)}`
  })
  return shown.length === 0 ? '' : `{ ${shown.join(', ')} }`
}

function textOf({ className, code, message }: FailureCause): string {
  const text = message || className
  return code === null || text.includes(code) ? text : `${text} (${code})`
}

function titleOf({ className, code, message }: FailureCause): string {
  return `${className}${code === null ? '' : ` [${code}]`}${message === '' ? '' : `: ${message}`}`
}

/** Leaves out causes that an earlier message quotes. */
function reasonOf(head: string, causes: readonly FailureCause[]): string {
  const parts = [head]
  for (const cause of causes)
    if (!parts.some((part) => part.includes(cause.message || textOf(cause)))) parts.push(textOf(cause))
  const whole = parts.join(': ')
  if (whole.length <= messageLengthMax) return whole
  const share = Math.floor((messageLengthMax + 2) / parts.length) - 2
  return parts.map((part) => clip(part, share)).join(': ')
}

/** A stack begins with the message, whose lines must not pass for frames. */
function framesOf(value: unknown): string[] {
  const [stack, message] = [read(value, 'stack'), read(value, 'message')]
  if (typeof stack !== 'string') return []
  const rest = typeof message === 'string' && message.includes('\n') ? stack.replace(message, '') : stack
  const start = rest.indexOf('\n    at ')
  if (start < 0) return []
  const lines = rest.slice(start, start + stackLengthMax).split('\n')
  return lines.filter((line) => line.startsWith('    at ')).map(oneLine)
}
