/** The routes that send a stored record again: to its own partition, or a dead letter back to its origin. */
import type { FastifyInstance, FastifyReply } from 'fastify'
import { KafkaError } from '../../../../client/client.ts'
import {
  addMarks,
  missing,
  type Original,
  type RecordAddress,
  readMarks,
} from '../../../../client/internal.ts'
import { onGroup, onTopic } from '../../../protocol/acl.ts'
import { type MarkedRange, replayGroupOf } from '../../../protocol/replay-marks.ts'
import type { TopicDirectory } from '../../gateway/gateway.ts'
import { unknownTopic } from '../../gateway/leaders.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import { needsTopic, permissionText, type RouteAccess } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { recordApi } from '../operations/records.ts'
import { HttpProblem } from '../problem.ts'
import { type OperationRequest, serve } from '../serve.ts'
import { markedRangeOf, placesOnly, toMark } from './marked-range.ts'
import { resultsOf } from './produce-results.ts'
import { readOne } from './read-routes.ts'
import { recordProgram } from './record-program.ts'
import { withTopicAs } from './record-read.ts'
import type { CopySource } from './worker/copy.ts'

const resend = recordApi['POST /api/topics/:topic/partitions/:partition/records/:offset/resend']
const replay = recordApi['POST /api/topics/:topic/partitions/:partition/records/:offset/replay']
type SendRequest = OperationRequest<typeof resend>

/** Only committed records are read, because the copy of an aborted one would take effect. */
const exactly = {
  encoding: 'base64',
  details: false,
  isolation: 'read_committed',
  withLeaderEpoch: true,
} as const
/** How long an unavailable coordinator delays the response for a record that is already stored. */
const markTimeoutMs = 5000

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

  async function send(source: CopySource, name: string, request: SendRequest, mayOverwrite: boolean) {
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
    return resultsOf(encoded, await batches.send(topic, outgoing))
  }

  serve(app, resend, needsTopic('Read'), async (request, reply) => {
    const { params } = request
    callerOf(request).require(onTopic('Write', params.topic))
    const { record } = await read(params, request, reply)
    return await send({ kind: 'resend', record }, params.topic, request, true)
  })

  serve(app, replay, needsTopic('Read'), async (request, reply) => {
    const { params, body } = request
    const caller = callerOf(request)
    caller.require(onTopic('Write', body.to))
    const { topicId, record } = await read(params, request, reply)
    if (body.pending !== false) await requirePending(caller, params)
    const place = await context.workers.run(recordProgram, 'locateOriginal', record)
    const original = place?.topic === body.to ? await readOriginal(place, request, reply) : null
    const range = await withTopicAs(params.topic, placesOnly, context, request, reply, (source) =>
      markedRangeOf(source, params.partition, params.offset),
    )
    const stored = await send({ kind: 'replay', record, original }, body.to, request, body.overwrite === true)
    const marked = await mark(caller, params, topicId, range)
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

async function requirePending(
  caller: HttpCaller,
  { topic, partition, offset }: RecordAddress,
): Promise<void> {
  caller.require(toMark(topic))
  if ((await readMarks(caller.client.admin(), topic, partition)).get(partition)?.has(offset) === true)
    throw new HttpProblem(
      409,
      'Already replayed',
      'the record was not sent: it is marked as replayed or dismissed. Pass "pending":false to send it anyway',
    )
}

/** Returns whether the mark is stored. An error status would make the caller send the record again. */
async function mark(
  caller: HttpCaller,
  { topic, partition }: RecordAddress,
  topicId: string,
  range: MarkedRange,
): Promise<boolean> {
  if (!caller.may(toMark(topic))) return false
  try {
    const admin = caller.client.admin({ timeoutMs: markTimeoutMs })
    await addMarks(admin, { topic, topicId, partition }, [range])
    return true
  } catch (error) {
    if (error instanceof KafkaError) return false
    throw error
  }
}
