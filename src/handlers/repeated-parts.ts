/**
 * Some APIs respond to every repetition of a group or partition, as Kafka does. A repetition takes a few bytes of the
 * request, and can add megabytes to the response.
 */
import { heapBytesOf } from '../base/heap-bytes.ts'
import { entryBytes } from '../config/request-entries.ts'
import type { RequestContext } from './request-context.ts'
import { checkRepeats, mapBounded } from './request-parts.ts'

/**
 * Describes every part, in the order of the parts. Repetitions are described one by one, and charged by their size.
 * @throws Refused INVALID_REQUEST
 */
export async function describeParts<Part, Row>(
  parts: readonly Part[],
  keyOf: (part: Part) => string,
  context: Pick<RequestContext, 'chargeEntries' | 'buildWide'>,
  describe: (part: Part) => Promise<Row>,
): Promise<Row[]> {
  const keys = parts.map(keyOf)
  checkRepeats(keys)
  const seen = new Set<string>()
  let previous: Promise<unknown> = Promise.resolve()
  const describeAt = ([at, part]: [number, Part]): Promise<Row> => {
    const key = keys[at] ?? ''
    if (!seen.has(key)) {
      seen.add(key)
      return describe(part)
    }
    const repeated = previous.then(async () => {
      const row = await describe(part)
      context.chargeEntries(Math.ceil(heapBytesOf(row) / entryBytes))
      return row
    })
    previous = repeated
    return repeated
  }
  const describeAll = () => mapBounded([...parts.entries()], describeAt)
  // Repetitions can make any of these responses as wide as the limit, so all APIs take turns with them.
  return await (new Set(keys).size < keys.length
    ? context.buildWide('repetitions', describeAll)
    : describeAll())
}
