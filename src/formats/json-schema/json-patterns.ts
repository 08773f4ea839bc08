/**
 * Compiles the regular expressions of JSON Schemas. The specification prescribes those of ECMAScript, but many schemas
 * were written for Java, whose common extensions are translated.
 */
import { messageOf } from '../../base/errors.ts'

/** @throws Error that names the pattern, when it has a construct without a translation */
export function compileSchemaPattern(pattern: string): RegExp {
  try {
    return new RegExp(pattern, 'u')
  } catch {
    try {
      return fromJava(pattern)
    } catch (cause) {
      throw new Error(`the pattern '${pattern}' is not supported: ${messageOf(cause)}`, { cause })
    }
  }
}

/** A quotation, an escape, a counted repetition, an intersection, or one character. */
const tokens = /\\Q.*?(?:\\E|$)|\\[pPxu]\{[^}]*\}|\\[pP]\w|\\k<[^>]*>|\\.|\{\d+(?:,\d*)?\}|&&|./gsu

/** The contents of character classes. As in Java, those of POSIX have only ASCII. */
const classes = new Map(
  Object.entries({
    Lower: 'a-z',
    Upper: 'A-Z',
    Alpha: 'a-zA-Z',
    Digit: '0-9',
    Alnum: 'a-zA-Z0-9',
    XDigit: '0-9a-fA-F',
    Punct: '!-\\/:-@\\[-`\\{-~',
    Graph: '!-~',
    Print: ' -~',
    Blank: ' \\t',
    Space: ' \\t-\\r',
    Cntrl: '\\x00-\\x1f\\x7f',
  }),
)

const escapes = new Map(
  Object.entries({
    '\\A': '(?<![^])',
    '\\z': '(?![^])',
    '\\Z': '(?=(?:\\r?\\n)?(?![^]))',
    '\\R': '(?:\\r\\n|[\\n-\\r\\x85\\u2028\\u2029])',
    '\\a': '\\x07',
    '\\e': '\\x1b',
  }),
)

const horizontalSpace = '\\t\\p{Zs}'

function fromJava(pattern: string): RegExp {
  const [prefix = '', anchor = '', letters = ''] = /^(\^?)\(\?([imsu]+)\)/.exec(pattern) ?? []
  const parts = pattern.slice(prefix.length).match(tokens) ?? []
  let isInClass = false
  const translated = parts.map((token, at) => {
    if (token === '[' || token === ']') {
      const isLiteral = isInClass === (token === '[')
      if (!isLiteral) isInClass = !isInClass
      return isLiteral ? literal(token) : token
    }
    if (token === '&&' && isInClass) throw new Error('it has an intersection of classes')
    // Next to a class such as \w, a hyphen cannot form a range.
    if (token === '-' && isInClass && [parts[at - 1], parts[at + 1]].some(isClass)) return literal(token)
    return token === '{' || token === '}' ? literal(token) : translate(token, isInClass)
  })
  return new RegExp(anchor + translated.join(''), [...new Set(`u${letters}`)].join(''))
}

const isClass = (token = ''): boolean => /^\\[dDhpPsSwW]/.test(token)

const literal = (text: string): string =>
  Array.from(text, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`).join('')

function translate(token: string, isInClass: boolean): string {
  if (token.startsWith('\\Q')) return literal(token.slice(2).replace(/\\E$/, ''))
  if (token.startsWith('\\x{')) return `\\u${token.slice(2)}`
  if (/^\\[^a-zA-Z0-9]/.test(token)) return literal(token.slice(1))
  if (token === '\\h') return isInClass ? horizontalSpace : `[${horizontalSpace}]`
  const [, sign, name] = /^\\([pP])\{?([^}]*)/.exec(token) ?? []
  if (name === undefined) return escapes.get(token) ?? token
  const members = classes.get(name)
  if (members === undefined) return `\\${sign}{${propertyOf(name)}}`
  if (!isInClass) return `[${sign === 'P' ? '^' : ''}${members}]`
  if (sign === 'p') return members
  throw new Error(`it has ${token} in a class`)
}

/** In Java, the prefix Is stands before a category, a binary property or a script. */
function propertyOf(name: string): string {
  const bare = name.replace(/^Is/, '')
  try {
    new RegExp(`\\p{${bare}}`, 'u')
    return bare
  } catch {
    return `Script=${bare}`
  }
}
