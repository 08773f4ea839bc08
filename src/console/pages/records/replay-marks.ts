/** Which dead letters of a topic have been replayed. */
import { call } from '../../api/call.ts'
import { useDenial } from '../../api/rights.ts'
import { useQuery } from '../../api/use-query.ts'
import type { ShownRecord } from './shown-record.ts'

export const marksRoute = 'GET /api/topics/:topic/replays'

/** Nothing counts as replayed while the marks load, or when the user may not see them. */
export function useIsReplayed(topic: string): (record: ShownRecord) => boolean {
  const isDenied = useDenial(marksRoute) !== undefined
  const { value } = useQuery(
    async (signal) => (isDenied ? [] : await call(marksRoute, { params: { topic } }, signal)),
    [topic, isDenied],
  )
  return ({ partition, offset }) =>
    value
      ?.find((one) => one.partition === partition)
      ?.ranges.some(({ from, to }) => from <= offset && offset < to) === true
}
