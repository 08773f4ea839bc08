/**
 * ssl.principal.mapping.rules: from the subject of a certificate to a principal.
 * @source KIP-371
 */
import { messageOf } from '../base/errors.ts'
import type { TlsProperties } from './tls-table.ts'
import { invalidSetting } from './values.ts'

/** Returns null when it does not apply to the subject. */
type Rule = (subject: string) => string | null

const nextRule = /\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?)\/?)\s*(?:,|$)/y
/** JavaScript would read these constructs of Java's patterns as ordinary characters. */
const javaOnly = /^(?:\\.|[^\\])*?(\\[pPQEAzZGhHRXVae]|&&)/

export class PrincipalRules {
  readonly #rules: Rule[] = []

  /** @throws Refused INVALID_CONFIG */
  constructor(properties: TlsProperties) {
    const setting = properties.nameOf('ssl.principal.mapping.rules')
    const text = properties.get('ssl.principal.mapping.rules') || 'DEFAULT'
    for (nextRule.lastIndex = 0; nextRule.lastIndex < text.length;) {
      const rest = text.slice(nextRule.lastIndex).trim()
      const match = nextRule.exec(text)
      if (match === null)
        throw invalidSetting(setting, `must list DEFAULT or RULE:PATTERN/REPLACEMENT/[L|U], not '${rest}'`)
      const [, pattern, replacement = '', letterCase = ''] = match
      try {
        this.#rules.push(
          pattern === undefined ? (subject) => subject : ruleOf(pattern, replacement, letterCase),
        )
      } catch (error) {
        throw invalidSetting(
          setting,
          `has the pattern '${pattern}', which cannot be used: ${messageOf(error)}`,
        )
      }
    }
  }

  /** @param subject in the form of RFC 2253. Returns null when no rule matches. */
  principalOf(subject: string): string | null {
    for (const rule of this.#rules) {
      const name = rule(subject)
      if (name !== null) return `User:${name}`
    }
    return null
  }
}

function ruleOf(pattern: string, replacement: string, letterCase: string): Rule {
  const [, start = '', flags = '', rest = ''] = /^(\^?)(?:\(\?([is]+)\))?(.*)$/s.exec(pattern) ?? []
  const unsupported = javaOnly.exec(rest)?.[1]
  if (unsupported !== undefined) throw new SyntaxError(`${unsupported} is specific to Java`)
  const everywhere = new RegExp(start + rest, `g${flags}`)
  const whole = new RegExp(`^(?:${rest})$`, flags)
  // V8 compiles a pattern at its first use, and only then rejects one that is too large.
  whole.test('')
  const template = templateOf(replacement)
  return (subject) => {
    if (!whole.test(subject)) return null
    const name = subject.replace(everywhere, template)
    return letterCase === 'L' ? name.toLowerCase() : letterCase === 'U' ? name.toUpperCase() : name
  }
}

/** Translates a replacement of Java's. In both languages, a reference to a missing group stays as it is. */
function templateOf(replacement: string): string {
  return replacement.replace(
    /\\(.)|\$\{(\w+)\}|\$0|\$(?!\d)/gs,
    (found, escaped?: string, group?: string) => {
      if (group !== undefined) return `$<${group}>`
      if (found === '$0') return '$&'
      return escaped === undefined || escaped === '$' ? '$$' : escaped
    },
  )
}
