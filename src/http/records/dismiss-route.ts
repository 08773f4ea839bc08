/** The route that gives dead letters up, so that replays skip them and they expire. */
import type { FastifyInstance } from 'fastify'
import { readMarks } from '../../../client/internal.ts'
import { checkIsDeadLetterTopic, Dismissal } from '../../operations/dead-letters/dismissal.ts'
import { onTopic } from '../../protocol/acl.ts'
import { callerOf } from '../access/caller.ts'
import type { RouteAccess } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { recordApi } from '../routes/records.ts'
import { serve } from '../serve.ts'
import { markedRangeOf, parsePlace, placesOnly, toMark } from './marked-range.ts'
import type { PageSource } from './page.ts'
import { boundsOf, Positions } from './positions.ts'
import { readOne } from './read-routes.ts'
import { withTopicAs } from './record-read.ts'

const needsToMark: RouteAccess = ({ topic = '' }) => toMark(topic)

export function dismissRoute(app: FastifyInstance, context: HttpContext): void {
  serve(app, recordApi['POST /api/topics/:topic/dismiss'], needsToMark, async (request, reply) => {
    const { topic } = request.params
    const { records = [], before } = request.body
    const caller = callerOf(request)
    caller.require(onTopic('Read', topic))
    if (records.length === 0 && before === undefined)
      throw new HttpProblem(400, 'Invalid request', 'body needs records or before')
    const admin = caller.client.admin()
    const dismissal = await withTopicAs(topic, placesOnly, context, request, reply, async (source) => {
      const planned = new Dismissal(topic, source.reader.topic.id, await readMarks(admin, topic))
      for (const { partition, offset, timestamp } of records) {
        const stored = parsePlace(await readOne(source, partition, offset)).timestamp
        if (stored !== (timestamp ?? stored)) {
          const detail = `nothing was dismissed: offset ${offset} of ${topic}-${partition} has the timestamp ${stored}, so the topic may have been created again`
          throw new HttpProblem(409, 'Different record', detail)
        }
        planned.addRecords(partition, [await markedRangeOf(source, partition, offset)])
      }
      if (before !== undefined) await addOlder(planned, source, before)
      return planned
    })
    await checkIsDeadLetterTopic(caller.client, topic)
    await dismissal.store(admin)
    return { dismissed: dismissal.count }
  })
}

async function addOlder(dismissal: Dismissal, { reader }: PageSource, since: number): Promise<void> {
  const positions = new Positions(reader.topic, null)
  const bounds = await boundsOf(reader, positions)
  await positions.seek(reader, { order: 'oldest', since }, bounds)
  for (const [partition, from] of bounds.starts)
    dismissal.addRange(partition, { from, to: positions.get(partition) })
}
