/**
 * Names of subjects and contexts. `:.shop:orders-value` is the subject `orders-value` in the context `.shop`, and a
 * name without that prefix is in the default context. Where a config or mode is set, `:.shop:` stands for the context.
 * @source io.confluent.kafka.schemaregistry.utils.QualifiedSubject
 */
import { RegistryError } from './errors.ts'

export const defaultContext = '.'
/** A context without subjects, whose config and mode apply to all contexts. */
export const globalContext = '.__GLOBAL'
/** At the start of a subject prefix, this matches every context. */
export const anyContext = ':*:'

export interface SubjectName {
  readonly context: string
  /** '' for the context itself. */
  readonly name: string
}

/** Splits the name under which a subject is stored. A name from a request needs `parseSubject`. */
export function splitSubject(subject: string): SubjectName {
  const end = subject.startsWith(':.') ? subject.indexOf(':', 2) : -1
  if (end === -1) return { context: defaultContext, name: subject }
  return { context: subject.slice(1, end), name: subject.slice(end + 1) }
}

export const joinSubject = (context: string, name = ''): string =>
  context === defaultContext ? name : `:${context}:${name}`

export const contextOf = (subject: string): string => splitSubject(subject).context

export const isContext = (subject: string): boolean => splitSubject(subject).name === ''

/**
 * Splits a requested subject into its canonical context and name, which both the ACLs and the store use. Joining the
 * two and parsing them again gives the same result.
 * @param context applies to a name without a prefix; `:.:name` is in the default context
 */
export function parseSubject(text: string, context = defaultContext): SubjectName {
  const parsed = splitSubject(text.replace(/^(?::\.:)+/, ''))
  return parsed.name === text ? { context, name: text } : parsed
}

/** Clients write a context as `shop`, `.shop` or `:.shop:`. Returns null for a name with a colon inside. */
export function parseContext(text: string): string | null {
  const name = text.replace(/^:|:$/g, '')
  if (name.includes(':')) return null
  return name.startsWith('.') ? name : `.${name}`
}

/** @throws RegistryError 42208 */
export function checkSubjectName(subject: string): void {
  const problem = problemOf(subject)
  if (problem !== null)
    throw new RegistryError(42208, `Invalid subject ${JSON.stringify(subject)}: ${problem}`)
}

function problemOf(subject: string): string | null {
  const { context, name } = splitSubject(subject)
  if (/\p{Cc}/u.test(subject)) return 'it contains a control character'
  if (subject.startsWith(anyContext)) return `${anyContext} is only valid in a prefix`
  if (name === '__GLOBAL' || name === '__EMPTY') return `the name ${name} is reserved`
  if (context === globalContext && name !== '') return `the context ${globalContext} has no subjects`
  return null
}
