/** Serves live tails as server-sent events. The id of every event is a cursor, so `Last-Event-ID` resumes exactly. */
import type { ServerResponse } from 'node:http'
import type { FastifyReply } from 'fastify'
import type { CancellationScope } from '../../../client/internal.ts'
import { messageOf } from '../../base/errors.ts'
import { nextTurn } from '../../io/waiting.ts'
import { onTopic } from '../../protocol/acl.ts'
import { callerOf } from '../access/caller.ts'
import { protectiveHeaders } from '../access/cross-site.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem, problemOf } from '../problem.ts'
import type { recordApi } from '../routes/records.ts'
import type { RouteRequest } from '../serve.ts'
import { parseCursor, topicTagOf } from './cursor.ts'
import { follow, type TailEvent } from './follow.ts'
import { type PageSource, readPage } from './page.ts'
import { boundsOf, Positions } from './positions.ts'
import { checkStart, lateStartsIn, withTopic } from './record-read.ts'

type TailRequest = RouteRequest<(typeof recordApi)['GET /api/topics/:topic/records']>

/** Tails that are open at once: each holds a connection to every broker. */
const tailsMax = 100
/** Proxies close a connection that is silent for a minute. */
const keepAliveMs = 20_000
/** Events are written in parts of this size, one in each turn of the event loop. */
const partBytes = 64 * 1024
const eventEnd = Buffer.from('\n\n')

interface TailStart {
  readonly positions: Positions
  /** Sets the positions, which needs the leaders. Resolves with what the client has to know first. */
  seek(): Promise<TailEvent[]>
}

export class Tails {
  readonly #context: HttpContext
  readonly #shutdown: CancellationScope
  #count = 0

  constructor(context: HttpContext, shutdown: CancellationScope) {
    this.#context = context
    this.#shutdown = shutdown
  }

  async serve(request: TailRequest, reply: FastifyReply): Promise<FastifyReply> {
    if (this.#count === tailsMax) throw new HttpProblem(503, 'Too many tails', `${tailsMax} are open already`)
    this.#count++
    try {
      await withTopic(this.#context, request, reply, async (source) => {
        const start = tailStart(source, request)
        reply.hijack()
        await this.#stream(request, reply.raw, source, start)
      })
    } finally {
      this.#count--
    }
    return reply
  }

  /** Streams the events. An error is an event too, because EventSource does not reconnect after an error status. */
  async #stream(
    request: TailRequest,
    raw: ServerResponse,
    source: PageSource,
    start: TailStart,
  ): Promise<void> {
    const { scope, topic } = source.reader
    const caller = callerOf(request)
    const permission = onTopic('Read', topic.name)
    const open = (): ServerResponse =>
      raw.writeHead(200, { ...protectiveHeaders, 'content-type': 'text/event-stream' })
    const send = async (): Promise<void> => {
      const first = await start.seek()
      scope.throwIfCancelled()
      if (raw.headersSent) return
      const writer = new EventWriter(open(), scope, this.#context, start.positions)
      await writer.write(first)
      for await (const events of follow(source, start.positions)) {
        // Check the access again, because a fetch that was waiting when it was revoked still returns its records.
        await caller.requireStill(permission)
        await writer.write(events)
      }
    }
    try {
      this.#shutdown.throwIfCancelled()
      await this.#shutdown.race(scope.race(Promise.race([send(), caller.watch(permission)])))
    } catch (error) {
      if (scope.isCancelled) return
      const problem = problemOf(error)
      this.#context.onEvent({
        level: this.#shutdown.isCancelled || problem.status === 401 ? 'info' : 'warn',
        event: 'http.tail.ended',
        message: `a live tail of '${topic.name}' ended: ${messageOf(error)}`,
      })
      if (!raw.headersSent) open().write(':\n\n')
      raw.write(`event: problem\ndata: ${JSON.stringify(problem)}\n\n`)
    } finally {
      raw.end()
    }
  }
}

/** @throws HttpProblem for what is wrong with the request itself */
function tailStart(source: PageSource, request: TailRequest): TailStart {
  const { query } = request
  const { reader } = source
  const { topic } = reader
  checkStart(query)
  const resumed = request.headers['last-event-id'] || query.cursor
  const cursor = resumed === undefined ? null : parseCursor(resumed)
  const isRecreated = cursor !== null && cursor.topicTag !== topicTagOf(topic.id)
  const positions =
    cursor === null || isRecreated
      ? new Positions(topic, query.partition ?? cursor?.partition ?? null)
      : Positions.of(topic, cursor, query)
  const seek = async (): Promise<TailEvent[]> => {
    const bounds = await boundsOf(reader, positions)
    if (isRecreated) {
      await positions.seek(reader, { order: 'oldest' }, bounds)
      return [
        { type: 'reset', data: { detail: `'${topic.name}' is a new topic, and is read from its beginning` } },
      ]
    }
    if (cursor !== null) return []
    await positions.seek(reader, query, bounds)
    // Read a page backwards and discard it, which moves the positions to before the newest `limit` records.
    if (query.order === 'newest') await readPage(source, positions, bounds, query)
    return (await lateStartsIn(request, bounds)).map((data) => ({ type: 'late-start', data }))
  }
  return { positions, seek }
}

class EventWriter {
  readonly #raw: ServerResponse
  readonly #scope: CancellationScope
  readonly #clock: HttpContext['clock']
  readonly #positions: Positions
  #writtenMs = Number.NEGATIVE_INFINITY

  constructor(raw: ServerResponse, scope: CancellationScope, { clock }: HttpContext, positions: Positions) {
    this.#raw = raw
    this.#scope = scope
    this.#clock = clock
    this.#positions = positions
  }

  /** Writes the events. Iterating over them advances the positions, so each event's id is the cursor after it. */
  async write(events: Iterable<TailEvent>): Promise<void> {
    let pieces: Uint8Array[] = []
    let bytes = 0
    for (const event of events) {
      const isRecord = event.type === 'record'
      const head = Buffer.from(
        `${isRecord ? '' : `event: ${event.type}\n`}id: ${this.#positions.cursor}\ndata: `,
      )
      const data = isRecord ? event.json : Buffer.from(JSON.stringify(event.data))
      pieces.push(head, data, eventEnd)
      bytes += head.length + data.length
      if (bytes < partBytes) continue
      await this.#send(Buffer.concat(pieces))
      await nextTurn(this.#clock)
      pieces = []
      bytes = 0
    }
    if (pieces.length > 0) await this.#send(Buffer.concat(pieces))
    // Send an id without data as the keep-alive: it is not an event, but EventSource resumes from it.
    else if (this.#clock.monotonic() - this.#writtenMs >= keepAliveMs)
      await this.#send(Buffer.from(`:\nid: ${this.#positions.cursor}\n\n`))
  }

  /** Waits for a slow client, so that the tail stops fetching meanwhile. */
  async #send(bytes: Buffer): Promise<void> {
    const raw = this.#raw
    this.#writtenMs = this.#clock.monotonic()
    if (raw.writableEnded || raw.write(bytes)) return
    await this.#scope.wait<void>((resolve) => {
      raw.once('drain', resolve)
      return () => raw.off('drain', resolve)
    })
  }
}
