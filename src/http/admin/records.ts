/**
 * /api/topics/:topic/records: producing and reading as JSON or NDJSON, and a live tail as server-sent events.
 */

import { type Static, Type } from '@sinclair/typebox'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { CancellationScope } from '../../../client/base/cancellation-scope.ts'
import type { Client, TopicPartition } from '../../../client/client.ts'
import { onTopic } from '../../base/acl.ts'
import { markNumbers } from '../../registry/json-text.ts'
import type { RegisteredValues } from '../../registry/registered-values.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import { protectiveHeaders } from '../access/cross-site.ts'
import { needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { strict, TopicParams } from '../operations/schemas.ts'
import { HttpProblem, problemOf } from '../problem.ts'
import { mayDecodeWith } from '../registry/subject-access.ts'
import { appendIfMatching } from './append-if.ts'
import {
  Encoding,
  hasJsonValues,
  NewRecord,
  ReadEncoding,
  recordText,
  StoredRecord,
  toProducerRecord,
} from './record-json.ts'

const tags = ['records']
const EncodingQuery = strict({ encoding: Encoding })
const NewRecords = Type.Union([NewRecord, Type.Array(NewRecord, { minItems: 1, maxItems: 10_000 })])
const ReadQuery = strict({
  partition: Type.Optional(Type.Integer({ minimum: 0, description: 'all partitions without it' })),
  from: Type.Union([Type.Literal('beginning'), Type.Literal('end'), Type.Integer({ minimum: 0 })], {
    default: 'beginning',
  }),
  since: Type.Optional(
    Type.Integer({ minimum: 0, description: 'milliseconds since 1970, in place of `from`' }),
  ),
  limit: Type.Integer({ minimum: 1, maximum: 10_000, default: 100 }),
  encoding: ReadEncoding,
})
type ReadQuery = Static<typeof ReadQuery>
type ReadRequest = FastifyRequest<{ Params: Static<typeof TopicParams>; Querystring: ReadQuery }>

const Stored = Type.Array(
  Type.Object({ partition: Type.Integer(), offset: Type.Integer(), timestamp: Type.Integer() }),
)

/** An answer ends with the record that reaches this size, however many were asked for: it is held in memory. */
const charactersMax = 16 * 1024 * 1024
/** Tails that are open at once: each holds a connection and a consumer. */
const tailsMax = 100
/** How long a reader waits for the leaders of its partitions, which a restart or an election brings back. */
const leaderWaitMs = 5_000
/** Proxies close a connection on which nothing comes for a minute. */
const keepAliveMs = 20_000

export function recordRoutes(
  app: FastifyInstance,
  { onEvent }: HttpContext,
  registered: RegisteredValues,
  shutdown: CancellationScope,
): void {
  let tails = 0
  const valuesFor = (caller: HttpCaller) =>
    registered.restrictedTo((state, holders) => mayDecodeWith(caller, state, holders))

  // One JSON value a line; a line is a record.
  app.addContentTypeParser('application/x-ndjson', { parseAs: 'string' }, (request, body, done) => {
    try {
      const lines = String(body)
        .split(/\r?\n/)
        .filter((line) => line.trim() !== '')
      done(
        null,
        lines.map((line) => JSON.parse(hasJsonValues(request) ? markNumbers(line) : line) as unknown),
      )
    } catch (error) {
      done(new HttpProblem(400, 'Invalid NDJSON', `a line is not JSON: ${(error as Error).message}`))
    }
  })

  app.post<{
    Params: Static<typeof TopicParams>
    Querystring: Static<typeof EncodingQuery>
    Body: Static<typeof NewRecords>
  }>(
    '/api/topics/:topic/records',
    {
      config: { access: needsTopic('Write') },
      schema: {
        tags,
        params: TopicParams,
        querystring: EncodingQuery,
        body: NewRecords,
        response: { 200: Stored },
      },
    },
    async (request) => {
      const { params, query, body, headers } = request
      const caller = callerOf(request)
      const records = [body].flat().map((record) => toProducerRecord(params.topic, record, query.encoding))
      const expected = headers['if-match']
      if (expected !== undefined) return await appendIfMatching(caller.client.conditional, records, expected)
      // The producer outlives the request, and would retry for minutes to reach a partition that was deleted since.
      const { producer } = caller
      await producer.refreshTopic(params.topic)
      return await producer.sendAll(records)
    },
  )

  app.get<{ Params: Static<typeof TopicParams>; Querystring: ReadQuery }>(
    '/api/topics/:topic/records',
    {
      config: { access: needsTopic('Read') },
      schema: {
        tags,
        params: TopicParams,
        querystring: ReadQuery,
        response: { 200: { content: { 'application/json': { schema: Type.Array(StoredRecord) } } } },
      },
    },
    async (request, reply) => {
      const accept = request.headers.accept ?? ''
      if (accept.includes('text/event-stream')) return await tail(request, reply)
      const { params, query } = request
      const { client } = callerOf(request)
      const values = valuesFor(callerOf(request))
      const assignments = await assignmentsOf(client, params.topic, query)
      await expectLeaders(client, params.topic, assignments)
      const consumer = client.consumer({ assignments, stopAtEnd: true })
      const records: string[] = []
      let characters = 0
      try {
        for await (const record of consumer) {
          const text = await recordText(record, query.encoding, values)
          records.push(text)
          characters += text.length
          if (records.length === query.limit || characters > charactersMax) break
        }
      } finally {
        await consumer.close()
      }
      if (accept.includes('application/x-ndjson')) {
        return reply.type('application/x-ndjson').send(records.map((record) => `${record}\n`).join(''))
      }
      return reply.type('application/json; charset=utf-8').send(`[${records.join(',')}]`)
    },
  )

  async function assignmentsOf(client: Client, topic: string, query: ReadQuery) {
    const [found] = await client.admin().describeTopics([topic])
    const all = found?.partitions.map(({ index }) => index) ?? []
    if (query.partition !== undefined && !all.includes(query.partition)) {
      throw new HttpProblem(
        404,
        'Unknown partition',
        `topic '${topic}' has ${all.length} partitions, from 0 on`,
      )
    }
    const from = query.since === undefined ? query.from : { timestamp: query.since }
    return (query.partition === undefined ? all : [query.partition]).map((partition) => ({
      topic,
      partition,
      from,
    }))
  }

  /**
   * Refuses to read partitions without a leader, for which a consumer would wait a minute. The records of the other
   * partitions are not returned alone, because a list of records cannot say that some are missing.
   */
  async function expectLeaders(
    client: Client,
    topic: string,
    assignments: readonly Assignment[],
  ): Promise<void> {
    const admin = client.admin({ timeoutMs: leaderWaitMs })
    try {
      await admin.listOffsets(assignments.map(({ partition }) => ({ topic, partition, at: 'end' })))
    } catch (error) {
      const [found] = await admin.describeTopics([topic])
      const missing = assignments
        .map(({ partition }) => partition)
        .filter((partition) => found?.partitions[partition]?.leader === -1)
      if (missing.length === 0) throw error
      const which = `${missing.length === 1 ? 'partition' : 'partitions'} ${missing.join(', ')} of '${topic}'`
      throw new HttpProblem(
        503,
        'No leader',
        `${which} cannot be read without a leader; partition=N reads one of the others`,
        'LEADER_NOT_AVAILABLE',
      )
    }
  }

  async function tail(request: ReadRequest, reply: FastifyReply): Promise<FastifyReply> {
    if (tails === tailsMax) throw new HttpProblem(503, 'Too many tails', `${tailsMax} are open already`)
    tails++
    try {
      const assigned = await assignmentsOf(callerOf(request).client, request.params.topic, request.query)
      reply.hijack()
      // Nothing tells of a client that has left meanwhile.
      if (!reply.raw.destroyed) await follow(request, reply, assigned)
    } finally {
      tails--
    }
    return reply
  }

  /**
   * Each event's id holds the next offset of every partition, so that `Last-Event-ID` resumes without a gap. An error is
   * sent as an event, too, because a browser's EventSource does not connect again after an error status.
   */
  async function follow(
    request: ReadRequest,
    reply: FastifyReply,
    assigned: readonly Assignment[],
  ): Promise<void> {
    const { params, query, headers } = request
    const caller = callerOf(request)
    const { client } = caller
    const permission = onTopic('Read', params.topic)
    const values = valuesFor(caller)
    const assignments = resume(assigned, headers['last-event-id'])
    const consumer = client.consumer({ assignments, offsetReset: 'earliest' })
    const positions = new Map<number, number>()
    for (const { partition, from } of assignments)
      if (typeof from === 'number') positions.set(partition, from)
    reply.raw.writeHead(200, { ...protectiveHeaders, 'content-type': 'text/event-stream' })
    reply.raw.write(':\n\n')
    const keepAlive = setInterval(() => reply.raw.write(':\n\n'), keepAliveMs)
    reply.raw.once('close', () => void consumer.close())
    const sendRecords = async (): Promise<void> => {
      await expectLeaders(client, params.topic, assignments)
      for await (const record of consumer) {
        positions.set(record.partition, record.offset + 1)
        const id = [...positions].map(([partition, offset]) => `${partition}:${offset}`).join(',')
        const data = await recordText(record, query.encoding, values)
        if (reply.raw.writableEnded) return
        // A fetch that was waiting when the access ended still returns its records.
        caller.requireStill(permission)
        // A slow reader holds its consumer up, which then fetches no more.
        if (!reply.raw.write(`id: ${id}\ndata: ${data}\n\n`)) await drained(reply)
      }
    }
    try {
      shutdown.throwIfCancelled()
      await shutdown.race(Promise.race([sendRecords(), caller.watch(permission)]))
    } catch (error) {
      onEvent({
        level: shutdown.isCancelled || problemOf(error).status === 401 ? 'info' : 'warn',
        event: 'http.tail.ended',
        message: `a live tail of '${params.topic}' ended: ${(error as Error).message}`,
      })
      reply.raw.write(`event: problem\ndata: ${JSON.stringify(problemOf(error))}\n\n`)
    } finally {
      clearInterval(keepAlive)
      await consumer.close()
      reply.raw.end()
    }
  }
}

function drained({ raw }: FastifyReply): Promise<void> {
  if (raw.destroyed) return Promise.resolve()
  return new Promise((resolve) => {
    const end = (): void => {
      raw.off('drain', end)
      raw.off('close', end)
      resolve()
    }
    raw.once('drain', end)
    raw.once('close', end)
  })
}

type Assignment = TopicPartition & {
  readonly from: number | 'beginning' | 'end' | { readonly timestamp: number }
}

function resume(
  assignments: readonly Assignment[],
  lastEventId: string | string[] | undefined,
): Assignment[] {
  const text = typeof lastEventId === 'string' ? lastEventId : ''
  const offsets = new Map(
    [...text.matchAll(/(\d+):(\d+)/g)].map(([, partition, offset]) => [Number(partition), Number(offset)]),
  )
  return assignments.map((one) => ({ ...one, from: offsets.get(one.partition) ?? one.from }))
}
