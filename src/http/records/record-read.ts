/** What all routes that read records do first: open the topic, and find the positions that the query names. */
import type { FastifyReply, FastifyRequest } from 'fastify'
import { KafkaError } from '../../../client/client.ts'
import { CancellationScope, type LateStart, lateStartsOf, readMarks } from '../../../client/internal.ts'
import { parseFilter } from '../../notation/field-filter.ts'
import type { RecordFormat } from '../../notation/read-format.ts'
import { callerOf } from '../access/caller.ts'
import { readerOf } from '../admin/leaders.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { onResponseEnd } from '../response-end.ts'
import type { ReadQuery, RecordQuery } from '../routes/records.ts'
import { CallerSchemas } from './caller-schemas.ts'
import { parseCursor } from './cursor.ts'
import type { PageSource } from './page.ts'
import { type Bounds, boundsOf, Positions } from './positions.ts'
import { Scanner } from './scanner.ts'

type FormatQuery = RecordQuery &
  Pick<RecordFormat, 'withLeaderEpoch'> &
  Partial<Pick<ReadQuery, 'search' | 'searchIn' | 'filter' | 'pending' | 'partition'>>

/** Runs `read` with connections that are closed when it ends or the client leaves. */
export function withTopic<Result>(
  context: HttpContext,
  request: FastifyRequest<{ Params: { topic: string }; Querystring: FormatQuery }>,
  reply: FastifyReply,
  read: (source: PageSource) => Promise<Result>,
): Promise<Result> {
  return withTopicAs(request.params.topic, request.query, context, request, reply, read)
}

/** As `withTopic`, for a topic and in a format that the route chooses. */
export async function withTopicAs<Result>(
  topic: string,
  query: FormatQuery,
  { clock, workers, schemas }: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  read: (source: PageSource) => Promise<Result>,
): Promise<Result> {
  const caller = callerOf(request)
  const scope = new CancellationScope(clock)
  const cancel = (): void => scope.cancel(new KafkaError('NETWORK_EXCEPTION', 'the client has disconnected'))
  onResponseEnd(reply.raw, cancel)
  try {
    const reader = await caller.client.openTopic(topic, query.isolation, scope)
    const scanner = new Scanner(
      workers,
      new CallerSchemas(schemas, caller, topic),
      formatOf(query),
      scope,
      query.pending === true ? await readMarks(caller.client.admin(), topic, query.partition) : undefined,
    )
    return await read({ reader, scanner, clock })
  } finally {
    cancel()
  }
}

function formatOf(query: FormatQuery): RecordFormat {
  const { encoding, maxValueBytes, search, searchIn = 'all', filter = '', checkSchema = false } = query
  return {
    key: query.keyEncoding ?? encoding,
    value: query.valueEncoding ?? encoding,
    header: query.headerEncoding ?? encoding,
    details: query.details || checkSchema || maxValueBytes !== undefined,
    maxValueBytes,
    search: search === '' ? undefined : search?.toLowerCase(),
    searchIn,
    filter: parseFilter(filter),
    checkSchema,
    withLeaderEpoch: query.withLeaderEpoch,
  }
}

/** @throws HttpProblem 400 */
export function checkStart({ order, from, since }: ReadQuery): void {
  if (order === 'oldest' || (since === undefined && from !== 'beginning')) return
  const parameter = since === undefined ? 'from=beginning' : 'since'
  throw new HttpProblem(400, 'Invalid request', `${parameter} reads forwards, so it needs order=oldest`)
}

export async function startOf(
  { reader }: PageSource,
  query: ReadQuery,
): Promise<{ positions: Positions; bounds: Bounds }> {
  checkStart(query)
  const positions =
    query.cursor === undefined
      ? new Positions(reader.topic, query.partition ?? null)
      : Positions.of(reader.topic, parseCursor(query.cursor), query)
  const bounds = await boundsOf(reader, positions)
  if (query.cursor === undefined) await positions.seek(reader, query, bounds)
  return { positions, bounds }
}

/** Returns the partitions that may lack records because they begin after `since`. A cursor overrides that parameter. */
export async function lateStartsIn(
  request: FastifyRequest<{ Params: { topic: string }; Querystring: ReadQuery }>,
  { starts }: Bounds,
): Promise<Omit<LateStart, 'topic'>[]> {
  const { since, cursor } = request.query
  const trimmed = [...starts].filter(([, start]) => start > 0)
  if (since === undefined || cursor !== undefined || trimmed.length === 0) return []
  const partitions = trimmed.map(([partition]) => ({ topic: request.params.topic, partition }))
  return (await lateStartsOf(readerOf(request), partitions, since)).map(({ topic: _, ...start }) => start)
}
