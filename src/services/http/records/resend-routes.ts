/** The routes that send a stored record again: to its own partition, or a dead letter back to its origin. */
import type { FastifyInstance, FastifyReply } from 'fastify'
import { onTopic } from '../../../protocol/acl.ts'
import type { TopicDirectory } from '../../gateway/gateway.ts'
import { unknownTopic } from '../../gateway/leader-requests.ts'
import { callerOf } from '../access/caller.ts'
import { needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { recordApi } from '../operations/records.ts'
import { type OperationRequest, serve } from '../serve.ts'
import { resultsOf } from './produce-results.ts'
import { readOne } from './read-routes.ts'
import { recordProgram } from './record-program.ts'
import { withTopicAs } from './record-read.ts'
import type { CopyTask } from './worker/copy.ts'

const resend = recordApi['POST /api/topics/:topic/partitions/:partition/records/:offset/resend']
const replay = recordApi['POST /api/topics/:topic/partitions/:partition/records/:offset/replay']

/** Only committed records are read, because the copy of an aborted one would take effect. */
const exactly = { encoding: 'base64', details: false, isolation: 'read_committed' } as const

export function resendRoutes(app: FastifyInstance, context: HttpContext, topics: TopicDirectory): void {
  async function send(
    kind: CopyTask['kind'],
    name: string,
    request: OperationRequest<typeof resend>,
    reply: FastifyReply,
  ) {
    const { partition, offset } = request.params
    const caller = callerOf(request)
    caller.require(onTopic('Write', name))
    const json = await withTopicAs(exactly, context, request, reply, (source) =>
      readOne(source, partition, offset),
    )
    const { batches } = caller.client
    const topic = await batches.leaders.findTopic(name, false)
    const rules = topics.rulesOf(topic.id)
    if (rules === undefined) throw unknownTopic(name, 'was deleted during the request')
    const destination = { name, partitionCount: topic.partitionCount }
    const task = { json, kind, expectedTimestamp: request.body.timestamp, destination, rules }
    const encoded = await context.workers.run(recordProgram, 'copy', task)
    const outgoing = encoded.batches.map((batch) => ({
      partition: batch.partition,
      bytes: Buffer.from(encoded.bytes),
    }))
    return resultsOf(encoded, await batches.send(topic, outgoing))
  }

  const access = needsTopic('Read')
  serve(app, resend, access, (request, reply) => send('resend', request.params.topic, request, reply))
  serve(app, replay, access, (request, reply) => send('replay', request.body.to, request, reply))
}
