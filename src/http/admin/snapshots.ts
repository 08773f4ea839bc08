/** The names that hold the log of a topic with snapshots, and the states that tables have saved under them. */
import type { FastifyInstance } from 'fastify'
import { KafkaError } from '../../../client/client.ts'
import { readSavedKey } from '../../../client/internal.ts'
import { callerOf } from '../access/caller.ts'
import { needsTopic } from '../access/route-access.ts'
import { HttpProblem } from '../problem.ts'
import { retentionApi } from '../routes/retention.ts'
import { serve } from '../serve.ts'
import { readerOf, topicMetadataOf, topicToChange } from './leaders.ts'

export function snapshotRoutes(app: FastifyInstance): void {
  serve(app, retentionApi['GET /api/topics/:topic/snapshots/state'], needsTopic('Read'), async (request) => {
    const { name: topic } = await topicMetadataOf(readerOf(request), request.params.topic)
    const { key, ...only } = request.query
    return await readSavedKey(callerOf(request).client.snapshots, topic, Buffer.from(key), only).catch(
      throwProblem,
    )
  })

  serve(
    app,
    retentionApi['DELETE /api/topics/:topic/snapshots'],
    needsTopic('Delete'),
    async (request, reply) => {
      const { name: topic } = await topicToChange(request)
      const { topicId: _checked, ...retired } = request.query
      await callerOf(request)
        .client.admin()
        .retireSnapshots({ topic, ...retired })
        .catch(throwProblem)
      return reply.code(204).send()
    },
  )
}

function throwProblem(error: unknown): never {
  if (!(error instanceof KafkaError)) throw error
  if (error.code === 'SNAPSHOT_NOT_FOUND' && !error.retriable)
    throw new HttpProblem(404, 'Unknown name', error.message, error.code)
  throw error.code === 'POLICY_VIOLATION'
    ? new HttpProblem(409, 'Conflict', error.message, error.code)
    : error
}
