/** The routes that send a stored record again: to its own partition, or a dead letter back to its origin. */
import type { FastifyInstance, FastifyReply } from 'fastify'
import { missing, type Original, type RecordAddress, readMarks } from '../../../client/internal.ts'
import type { TopicDirectory } from '../../gateway/gateway.ts'
import { unknownTopic } from '../../gateway/leaders.ts'
import { Marker } from '../../operations/dead-letters/marker.ts'
import { onGroup, onTopic } from '../../protocol/acl.ts'
import { replayGroupOf } from '../../protocol/replay-marks.ts'
import { callerOf } from '../access/caller.ts'
import { needsTopic, permissionText, type RouteAccess } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { recordApi } from '../routes/records.ts'
import { type RouteRequest, serve } from '../serve.ts'
import { markedRangeOf, placesOnly, toMark } from './marked-range.ts'
import { resultsOf } from './produce-results.ts'
import { readOne } from './read-routes.ts'
import { recordProgram } from './record-program.ts'
import { withTopicAs } from './record-read.ts'
import type { CopySource } from './worker/copy.ts'

const resend = recordApi['POST /api/topics/:topic/partitions/:partition/records/:offset/resend']
const replay = recordApi['POST /api/topics/:topic/partitions/:partition/records/:offset/replay']
type SendRequest = RouteRequest<typeof resend>

/** Only committed records are read, because the copy of an aborted one would take effect. */
const exactly = {
  encoding: 'base64',
  details: false,
  isolation: 'read_committed',
  withLeaderEpoch: true,
} as const

const needsMarks: RouteAccess = ({ topic = '' }) => onGroup('Describe', replayGroupOf(topic))

export function resendRoutes(app: FastifyInstance, context: HttpContext, topics: TopicDirectory): void {
  const read = ({ topic, partition, offset }: RecordAddress, request: SendRequest, reply: FastifyReply) =>
    withTopicAs(topic, exactly, context, request, reply, async (source) => ({
      topicId: source.reader.topic.id,
      record: await readOne(source, partition, offset),
    }))

  async function readOriginal(
    place: RecordAddress,
    request: SendRequest,
    reply: FastifyReply,
  ): Promise<Original<Uint8Array>> {
    const permission = onTopic('Read', place.topic)
    if (!callerOf(request).may(permission)) return missing(`this needs ${permissionText(permission)}`)
    try {
      return { state: 'found', ...(await read(place, request, reply)) }
    } catch (error) {
      if (error instanceof HttpProblem && error.status === 404) return missing(error.detail)
      throw error
    }
  }

  /** Checks and encodes a copy, and returns the function that sends it. */
  async function prepare(source: CopySource, name: string, request: SendRequest, mayOverwrite: boolean) {
    const { batches } = callerOf(request).client
    const topic = await batches.leaders.findTopic(name, false)
    const rules = topics.rulesOf(topic.id)
    if (rules === undefined) throw unknownTopic(name, 'was deleted during the request')
    if (rules.topic.needsKeys && !mayOverwrite)
      throw new HttpProblem(
        409,
        'Compacted topic',
        `the record was not sent: it would replace any newer value of its key in the compacted topic '${name}'. Pass "overwrite":true to accept that`,
      )
    const destination = { name, partitionCount: topic.partitionCount }
    const task = { source, expectedTimestamp: request.body.timestamp, destination, rules }
    const encoded = await context.workers.run(recordProgram, 'copy', task)
    const outgoing = encoded.batches.map((batch) => ({
      partition: batch.partition,
      bytes: Buffer.from(encoded.bytes),
    }))
    return async () => resultsOf(encoded, await batches.send(topic, outgoing))
  }

  serve(app, resend, needsTopic('Read'), async (request, reply) => {
    const { params } = request
    callerOf(request).require(onTopic('Write', params.topic))
    const { record } = await read(params, request, reply)
    const send = await prepare({ kind: 'resend', record }, params.topic, request, true)
    return await send()
  })

  serve(app, replay, needsTopic('Read'), async (request, reply) => {
    const { params, body } = request
    const caller = callerOf(request)
    caller.require(onTopic('Write', body.to))
    const { topicId, record } = await read(params, request, reply)
    const { topic, partition, offset } = params
    const pending = body.pending !== false
    if (pending) caller.require(toMark(topic))
    const place = await context.workers.run(recordProgram, 'locateOriginal', record)
    const original = place?.topic === body.to ? await readOriginal(place, request, reply) : null
    const range = await withTopicAs(topic, placesOnly, context, request, reply, (source) =>
      markedRangeOf(source, partition, offset),
    )
    const send = await prepare(
      { kind: 'replay', record, original },
      body.to,
      request,
      body.overwrite === true,
    )
    const admitted = await new Marker(caller.client, topic, { pending }).admit(topicId, partition, [
      { range },
    ])
    if (admitted.length === 0)
      throw new HttpProblem(
        409,
        'Already replayed',
        'the record was not sent: it is marked as replayed or dismissed. Pass "pending":false to send it anyway',
      )
    const stored = await send()
    // The mark is optional now, because an error status would make the caller send the record again.
    const marker = new Marker(caller.client, topic, {})
    const marked = caller.may(toMark(topic)) && (await marker.add(topicId, partition, [range]))
    return stored.map((one) => ({ ...one, marked }))
  })

  serve(app, recordApi['GET /api/topics/:topic/replays'], needsMarks, async (request) => {
    const { topic } = request.params
    const caller = callerOf(request)
    caller.require(onTopic('Describe', topic))
    await caller.client.batches.leaders.findTopic(topic, false)
    return [...(await readMarks(caller.client.admin(), topic))]
      .sort(([a], [b]) => a - b)
      .map(([partition, { ranges }]) => ({ partition, ranges: [...ranges] }))
  })
}
