/** The format of Kafka's server.properties (java.util.Properties). */
import { Refused } from '../base/errors.ts'

/**
 * Returns names and values in order; a later line overrides an earlier one. A name alone has an empty value.
 * @param strays how to treat a lone word that does not look like the name of a setting
 * @throws Refused INVALID_CONFIG with the number of the line
 */
export function parseProperties(text: string, strays: 'refused' | 'kept' = 'refused'): Map<string, string> {
  const values = new Map<string, string>()
  const lines = text.split(/\r\n?|\n/)
  for (let at = 0; at < lines.length; at++) {
    const first = at + 1
    let line = (lines[at] ?? '').trimStart()
    if (line === '' || line.startsWith('#') || line.startsWith('!')) continue
    while (endsInContinuation(line)) {
      at++
      line = line.slice(0, -1) + (lines[at] ?? '').trimStart()
    }
    const [, name = '', value] = /^((?:\\.|[^\\=:\s])*)(?:\s*[=:\s]\s*(.*))?$/s.exec(line) ?? []
    const isStray = value === undefined ? !/^[a-z]+(\.[\w-]+)+$/.test(name) : name === ''
    // The line is not quoted: it may be a password whose previous line lacks the backslash.
    if (isStray && strays === 'refused')
      throw new Refused('INVALID_CONFIG', `line ${first} is not name=value`)
    values.set(unescaped(name), unescaped(value ?? '').trimEnd())
  }
  return values
}

/** A value as Java reads it after `name=`, except that a line break without a backslash does not end it. */
export function parsePropertyValue(text: string): string {
  return unescaped(
    text.replace(/\\(?:\\|(\r\n?|\n)\s*)/g, (all, lineBreak) => (lineBreak === undefined ? all : '')),
  )
}

function endsInContinuation(line: string): boolean {
  const backslashes = /\\*$/.exec(line)?.[0].length ?? 0
  return backslashes % 2 === 1
}

const escapes: { readonly [letter: string]: string } = { n: '\n', t: '\t', r: '\r', f: '\f' }

function unescaped(text: string): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|.)/gs, (_, escaped: string) =>
    escaped.startsWith('u') && escaped.length === 5
      ? String.fromCharCode(Number.parseInt(escaped.slice(1), 16))
      : (escapes[escaped] ?? escaped),
  )
}

export type Environment = { readonly [name: string]: string | undefined }

/**
 * Whether Kubernetes has set the variable for a Service, such as KAFKA_PORT=tcp://10.0.0.7:9092 for one named kafka.
 * @source pkg/kubelet/envvars of Kubernetes
 */
export function isServiceLink(variable: string, text: string): boolean {
  if (/_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_ADDR|_PORT|_PROTO)?$/.test(variable))
    return true
  return variable.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(text)
}

const prefix = 'LOGRAFT_'
/** Variables of the process itself, and of those that start it for tests. */
const notSettings =
  /^LOGRAFT_(LOG_LEVEL|KAFKA_ENV|CONTEXT|RUN_ADDRESSES|EXECUTABLE|HOST|IMAGE_\w+|TEST_\w+|SIM_\w+|NEMESIS_\w+)$/

export const variableOf = (name: string): string => prefix + name.toUpperCase().replaceAll('.', '_')

/**
 * Returns the settings in the environment: LOGRAFT_LOG_SEGMENT_BYTES is log.segment.bytes, and
 * LOGRAFT_LOGRAFT_TAIL_BYTES_MAX is lograft.tail.bytes.max. `unknown`: the variables that look like settings but are
 * not.
 */
export function fromEnvironment(
  environment: Environment,
  known: Iterable<string>,
): { values: Map<string, string>; unknown: string[] } {
  const names = new Map([...known].map((name) => [variableOf(name), name]))
  const values = new Map<string, string>()
  const unknown: string[] = []
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith(prefix) || value === undefined || notSettings.test(variable)) continue
    const name = names.get(variable)
    if (name !== undefined) values.set(name, value)
    else if (!isServiceLink(variable, value)) unknown.push(variable)
  }
  return { values, unknown }
}
