/** The routes that read records: as a list, as a page with cursors, or one by its offset. */
import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply } from 'fastify'
import type { CancellationScope } from '../../../client/internal.ts'
import { nextTurn } from '../../io/waiting.ts'
import { needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { type ReadQuery, recordApi } from '../routes/records.ts'
import { serve } from '../serve.ts'
import { type Page, type PageSource, readPage } from './page.ts'
import { type Bounds, boundsOf, type Gap, Positions } from './positions.ts'
import { lateStartsIn, startOf, withTopic } from './record-read.ts'
import { Tails } from './tails.ts'

const json = 'application/json; charset=utf-8'
const ndjson = 'application/x-ndjson'
/** Proxies and clients limit the size of response headers: nginx to 4 KiB in all. */
const cursorHeaderMax = 2048
/** How long a list looks for its first record. */
const listMs = 30_000
/** A response is assembled and written in parts of this size, one in each turn of the event loop. */
const partBytes = 512 * 1024

export function readRoutes(app: FastifyInstance, context: HttpContext, shutdown: CancellationScope): void {
  const tails = new Tails(context, shutdown)
  const access = needsTopic('Read')

  /** `items` are joined by `separator`, between `open` and `close`. */
  function send(
    reply: FastifyReply,
    items: readonly Uint8Array[],
    open: string,
    separator: string,
    close: string,
  ) {
    const [head, between, tail] = [Buffer.from(open), Buffer.from(separator), Buffer.from(close)]
    const pieces = [head, ...items.flatMap((item, at) => (at === 0 ? [item] : [between, item])), tail]
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0)
    if (length <= partBytes) return reply.send(Buffer.concat(pieces))
    async function* parts(): AsyncGenerator<Buffer> {
      for (let at = 0; at < pieces.length; await nextTurn(context.clock)) {
        const first = at
        for (let bytes = 0; at < pieces.length && bytes < partBytes; at++) bytes += pieces[at]?.length ?? 0
        yield Buffer.concat(pieces.slice(first, at))
      }
    }
    return reply.header('content-length', length).send(Readable.from(parts(), { objectMode: false }))
  }

  serve(app, recordApi['GET /api/topics/:topic/records'], access, async (request, reply) => {
    const accept = request.raw.headers.accept ?? ''
    if (accept.includes('text/event-stream')) return await tails.serve(request, reply)
    const { records, cursor, bounds, heldBack } = await withTopic(context, request, reply, (source) =>
      readList(source, request.query),
    )
    if (heldBack.length > 0) reply.header('lograft-held-back', heldBack.length)
    const lateStarts = await lateStartsIn(request, bounds)
    if (lateStarts.length > 0) reply.header('lograft-late-starts', lateStarts.length)
    if (cursor.length <= cursorHeaderMax) reply.header('lograft-cursor', cursor)
    if (!accept.includes(ndjson)) return send(reply.type(json), records, '[', ',', ']')
    return send(reply.type(ndjson), records, '', '\n', records.length > 0 ? '\n' : '')
  })

  serve(app, recordApi['GET /api/topics/:topic/records/page'], access, async (request, reply) => {
    const { records, ...rest } = await withTopic(context, request, reply, async (source) => {
      const { positions, bounds } = await startOf(source, request.query)
      const previous = positions.cursor
      const heldBack = await heldBackOf(source, bounds, request.query)
      const lateStarts = await lateStartsIn(request, bounds)
      return {
        ...(await readPage(source, positions, bounds, request.query)),
        ...(lateStarts.length > 0 && { lateStarts }),
        ...(heldBack.length > 0 && { heldBack }),
        next: positions.cursor,
        previous,
      }
    })
    return send(reply.type(json), records, '{"records":[', ',', `],${JSON.stringify(rest).slice(1)}`)
  })

  serve(
    app,
    recordApi['GET /api/topics/:topic/partitions/:partition/records/:offset'],
    access,
    async (request, reply) => {
      const { partition, offset } = request.params
      const record = await withTopic(context, request, reply, (source) => readOne(source, partition, offset))
      return send(reply.type(json), [record], '', '', '')
    },
  )
}

/** Returns the offsets after the ends of a page that an open transaction keeps from being read. */
async function heldBackOf(
  { reader }: PageSource,
  { ends }: Bounds,
  { isolation }: Pick<ReadQuery, 'isolation'>,
): Promise<Gap[]> {
  if (isolation !== 'read_committed') return []
  const ranges = [...(await reader.listOffsets([...ends.keys()], 'highWatermark'))]
    .map(([partition, to]) => ({ partition, from: ends.get(partition) ?? to, to }))
    .filter(({ from, to }) => from < to)
  if (ranges.length === 0) return []
  // If the last stable offset has advanced meanwhile, the difference came from new records and not from a transaction.
  const stable = await reader.listOffsets(
    ranges.map(({ partition }) => partition),
    'end',
  )
  return ranges.filter(({ partition, from }) => stable.get(partition) === from)
}

/**
 * Reads records for a response that is a plain array, without `gaps` or `more`. An empty array means the end, so empty
 * pages are skipped. Deleted records are an error when reading oldest first or from an offset.
 */
async function readList(
  source: PageSource,
  query: ReadQuery,
): Promise<Pick<Page, 'records'> & { cursor: string; bounds: Bounds; heldBack: Gap[] }> {
  const { reader, clock } = source
  const { name, partitionCount } = reader.topic
  const isFromOffset =
    typeof query.from === 'number' && query.cursor === undefined && query.since === undefined
  if (isFromOffset && query.from !== 0 && query.partition === undefined && partitionCount > 1) {
    const detail =
      `each of the ${partitionCount} partitions of '${name}' has offsets of its own, so from=${query.from} would skip ` +
      'records: add partition=N, or continue all partitions with cursor= and the response header Lograft-Cursor'
    throw new HttpProblem(400, 'Ambiguous offset', detail)
  }
  const { positions, bounds } = await startOf(source, query)
  const heldBack = await heldBackOf(source, bounds, query)
  const deadlineMs = clock.monotonic() + listMs
  while (clock.monotonic() < deadlineMs) {
    const { records, more, gaps } = await readPage(source, positions, bounds, query)
    if (query.order === 'oldest' || isFromOffset) refuseGaps(name, gaps)
    if (records.length > 0 || !more) return { records, cursor: positions.cursor, bounds, heldBack }
  }
  const detail = `no record was found within ${listMs / 1000} s: ${name}/records/page continues the search page by page`
  throw new HttpProblem(503, 'Search too long', detail)
}

function refuseGaps(topic: string, gaps: readonly Gap[]): void {
  const [gap] = gaps
  if (gap === undefined) return
  const detail =
    `offset ${gap.from} of ${topic}-${gap.partition} was removed by retention, and the partition now starts at ` +
    `${gap.to}: read from=beginning, or use /records/page, which reports gaps and continues`
  throw new HttpProblem(410, 'Records removed', detail, 'OFFSET_OUT_OF_RANGE')
}

/** @throws HttpProblem 404 that says why the offset has no record */
export async function readOne(source: PageSource, partition: number, offset: number): Promise<Uint8Array> {
  const { reader } = source
  const positions = new Positions(reader.topic, partition, [offset])
  const { starts, ends } = await boundsOf(reader, positions)
  const end = ends.get(partition) ?? 0
  const missing = (why: string, code?: string) =>
    new HttpProblem(
      404,
      'No such record',
      `offset ${offset} of ${reader.topic.name}-${partition} ${why}`,
      code,
    )
  if (offset >= end)
    throw missing(`cannot be read yet: the readable records end before ${end}`, 'OFFSET_OUT_OF_RANGE')
  const bounds = { starts, ends: new Map([[partition, Math.max(offset + 1, starts.get(partition) ?? 0)]]) }
  const { records, gaps, more } = await readPage(source, positions, bounds, { order: 'oldest', limit: 1 })
  const [[record], [gap]] = [records, gaps]
  if (record !== undefined) return record
  if (gap !== undefined)
    throw missing(`was removed by retention: the partition starts at ${gap.to}`, 'OFFSET_OUT_OF_RANGE')
  if (more) throw new HttpProblem(503, 'Read too slow', 'the record could not be fetched in time: try again')
  throw missing(
    'has no record: compaction removed it, or it is a transaction marker or part of an aborted transaction',
  )
}
