/**
 * The order of the messages within a message, by which serializers tell what they have written. Each map has a
 * message of its own there, as protoc makes it.
 */
import { protobufTokens } from './protobuf-format.ts'

/** By the name of the outer message within its package; '' for the file. */
export function messageOrder(source: string): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>()
  /** The blocks around; '' for one that is no message. */
  const blocks: string[] = []
  let statement: string[] = []
  let brackets = 0
  const add = (name: string): void => {
    const outer = blocks.filter((block) => block !== '').join('.')
    const messages = found.get(outer) ?? []
    found.set(outer, messages)
    messages.push(name)
  }
  for (const [, , token = ''] of source.matchAll(protobufTokens)) {
    if (/^\/[/*]/.test(token)) continue
    if (token === '[') brackets++
    else if (token === ']') brackets--
    else if (brackets > 0) continue
    else if (token === '{') {
      // In proto2 a group is a field and a message in one: `optional group Line = 1 {`.
      const keyword = ['message', 'group'].find((word) => statement.includes(word))
      const name = keyword === undefined ? '' : (statement[statement.indexOf(keyword) + 1] ?? '')
      if (name !== '') add(name)
      blocks.push(name)
      statement = []
    } else if (token === '}') {
      blocks.pop()
      statement = []
    } else if (token === ';') {
      if (statement[0] === 'map') add(mapEntryName(statement[statement.indexOf('=') - 1] ?? ''))
      statement = []
    } else statement.push(token)
  }
  return found
}

/** line_items becomes LineItemsEntry. */
export const mapEntryName = (field: string): string =>
  `${field.replace(/(^|_)([a-z])/g, (_, __, letter) => letter.toUpperCase())}Entry`
