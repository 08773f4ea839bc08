/** Compares paths with src/broker/storage/layout.ts. */
import {
  brokerEntries,
  entriesAnywhere,
  type LayoutEntry,
  replicaEntries,
} from '../../src/broker/storage/layout.ts'

const placeholders: Record<string, string> = {
  '<replica>': String.raw`[0-9a-f-]{36}-\d+(\.\d+)?-*`,
  '<topic id>': '[0-9a-f-]{36}',
  '<id>': '[0-9a-f]+',
  '*': '[^/]*',
  '.': String.raw`\.`,
}

/** Every other placeholder is a number. */
const patternOf = (name: string): string =>
  name.replace(/<[^>]+>|[*.]/g, (part) => placeholders[part] ?? String.raw`-?\d+`)

const anyOf = (entries: readonly LayoutEntry[]): string => entries.map(([name]) => patternOf(name)).join('|')

const inReplica = `${anyOf(replicaEntries)}|${anyOf(entriesAnywhere)}`
const paths = brokerEntries.flatMap(([name]) => {
  const [parent = '', child] = name.split('/').map(patternOf)
  if (child === undefined) return [parent]
  return [
    parent,
    `${parent}/(${child}${name.endsWith('/') ? `(/(${inReplica}))?` : ''}|${anyOf(entriesAnywhere)})`,
  ]
})
const declared = new RegExp(`^(${paths.join('|')}|${anyOf(entriesAnywhere)})$`)

/** @param path of a file or directory, relative to the data directory */
export function isDeclared(path: string): boolean {
  return declared.test(path.replace(/^brokers\/\d+(\.removed)?\//, ''))
}
