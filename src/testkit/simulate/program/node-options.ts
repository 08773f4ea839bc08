/** Reads the variable NODE_OPTIONS of a program. */
import { nodeProcess } from '../runtime/node-process.ts'

export interface NodeOptions {
  /** The modules of `--require`, which load before the modules of `--import`. */
  readonly requires: readonly string[]
  readonly imports: readonly string[]
  readonly conditions: readonly string[]
  /** Whether NODE_OPTIONS names a TypeScript loader. `simulate` does the work of such a loader itself. */
  readonly hasTypeScriptLoader: boolean
  /** One message for each flag that the simulation cannot apply or that Node rejects. */
  readonly problems: readonly string[]
}

interface Flag {
  readonly name: string
  readonly value: string | undefined
}

const typeScriptLoader =
  /^(tsx|ts-node|tsconfig-paths|esbuild-register|@swc-node\/register|@swc\/register|source-map-support)(\/|$)/
const aliases: Readonly<Record<string, string>> = {
  '-r': '--require',
  '-C': '--conditions',
  '--loader': '--experimental-loader',
}
/** Flags that are ignored: they concern memory, diagnostics, TLS or DNS, or request what the simulation does anyway. */
const withoutEffect = new RegExp(
  '^--(no-)?(max-(old|semi)-space-size|stack-trace-limit|enable-source-maps|inspect|trace-|report-|heap|cpu-prof|' +
    'diagnostic-dir|perf-|warnings|deprecation|pending-deprecation|disable-warning|redirect-warnings|tls-|' +
    'use-.*-ca|dns-result-order|network-family|experimental-(strip|transform)-types|experimental-specifier-resolution)' +
    '|^--(unhandled-rejections=(throw|strict)|experimental-(require|detect)-module|experimental-(json-)?modules)',
)

/**
 * Parses the NODE_OPTIONS of a simulated program.
 * @param inherited the NODE_OPTIONS of the test process. Node has already applied those flags, so they are skipped.
 */
export function parseNodeOptions(text = '', inherited = ''): NodeOptions {
  const ownFlags = new Set(flagsOf([...wordsOf(inherited), ...nodeProcess.execArgv]).map(spell))
  const all = flagsOf(wordsOf(text))
  const isLoader = ({ name, value = '' }: Flag): boolean =>
    /^--(require|import|experimental-loader)$/.test(name) && typeScriptLoader.test(value)
  const inheritedFlags = new Set(flagsOf(wordsOf(inherited)).map(spell))
  const flags = all.filter(
    (flag) => !isLoader(flag) && (flag.name === '--conditions' || !inheritedFlags.has(spell(flag))),
  )
  const problemsOf = (flag: Flag): string[] => {
    if (!nodeProcess.allowedNodeEnvironmentFlags.has(flag.name))
      return [`${flag.name} is not allowed in NODE_OPTIONS by Node ${nodeProcess.versions.node}.`]
    if (/^--(require|import|conditions)$/.test(flag.name))
      return flag.value ? [] : [`${flag.name} requires an argument.`]
    if (withoutEffect.test(spell(flag)) || ownFlags.has(spell(flag))) return []
    return [`${spell(flag)} cannot apply to one program. Omit it, or start the test with it.`]
  }
  const valuesOf = (wanted: string): string[] =>
    flags.flatMap(({ name, value }) => (name === wanted && value ? value : []))
  return {
    requires: valuesOf('--require'),
    imports: valuesOf('--import'),
    conditions: valuesOf('--conditions'),
    hasTypeScriptLoader: all.some(isLoader),
    problems: flags.flatMap(problemsOf),
  }
}

const spell = ({ name, value }: Flag): string => (value === undefined ? name : `${name}=${value}`)

/** Splits NODE_OPTIONS into words. Only double quotes group words, and a backslash escapes only inside quotes. */
function wordsOf(text: string): string[] {
  const unquote = (word: string): string =>
    word.replace(/"((?:\\.|[^"\\])*)"/g, (_, quoted: string) => quoted.replace(/\\(.)/g, '$1'))
  return (text.match(/(?:"(?:\\.|[^"\\])*"|\S)+/g) ?? []).map(unquote)
}

function flagsOf(words: readonly string[]): Flag[] {
  return words.flatMap((word, index) => {
    if (!word.startsWith('-')) return []
    const [, written = '', attached] = /^([^=]*)(?:=(.*))?$/s.exec(word) ?? []
    const next = words[index + 1]
    const name = written.replaceAll('_', '-')
    return { name: aliases[name] ?? name, value: attached ?? (next?.startsWith('-') ? undefined : next) }
  })
}
