/** The handlers of /api/queues. A job queue consists of a topic, a share group and its dead letters. */

import type { FastifyInstance } from 'fastify'
import { checkQueueNameUnused } from '../../operations/new-queue.ts'
import { onGroup } from '../../protocol/acl.ts'
import { callerOf } from '../access/caller.ts'
import { needsQueue } from '../access/route-access.ts'
import { queueApi } from '../routes/queues.ts'
import { serve } from '../serve.ts'
import { readerOf } from './leaders.ts'
import { pageByName } from './paging.ts'

export function queueRoutes(app: FastifyInstance): void {
  serve(app, queueApi['GET /api/queues'], 'per resource', async (request) => {
    const admin = readerOf(request)
    const { items, next } = pageByName(await admin.listQueues(), ({ name }) => name, request.query)
    const groups = items.length === 0 ? [] : await admin.listGroups({ types: ['share'] })
    const groupIds = new Set(groups.map(({ groupId }) => groupId))
    return {
      items: items.map((queue) =>
        callerOf(request).may(onGroup('Describe', queue.name))
          ? { ...queue, hasGroup: groupIds.has(queue.name) }
          : queue,
      ),
      next,
    }
  })

  serve(app, queueApi['POST /api/queues'], 'per resource', async (request, reply) => {
    const { name, ...options } = request.body
    if (request.query.onlyNew === true) await checkQueueNameUnused(readerOf(request), name)
    const queue = await callerOf(request).client.admin().createQueue(name, options)
    if (!queue.isNew) return queue
    return reply
      .code(201)
      .header('location', `/api/queues/${encodeURIComponent(name)}`)
      .send(queue)
  })

  serve(app, queueApi['GET /api/queues/:queue'], needsQueue('DescribeConfigs'), async (request) => {
    const { jobs, ...queue } = await readerOf(request).describeQueue(request.params.queue)
    return jobs === null ? queue : { ...queue, jobs }
  })

  serve(app, queueApi['DELETE /api/queues/:queue'], needsQueue('Delete'), (request) =>
    callerOf(request)
      .client.admin()
      .deleteQueue(request.params.queue, { ...request.query }),
  )
}
