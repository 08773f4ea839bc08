/**
 * Carries the requests of Node's `fetch` over node:http. Its own dispatcher has one pool of connections and one timer
 * for the whole process. Redirects, decompression, signals and streams remain those of `fetch`.
 * @source the Dispatcher API of undici
 */
import http, { type ClientRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import https from 'node:https'
import { Readable } from 'node:stream'

interface DispatchOptions {
  readonly origin: string
  readonly path: string
  readonly method: string
  readonly headers: Record<string, string>
  readonly body: AsyncIterable<Uint8Array> | Uint8Array | string | null
}

interface Controller {
  rawHeaders: Buffer[]
  aborted: boolean
  abort(this: void, reason: Error): void
  pause(): void
  resume(this: void): void
}

interface Handler {
  onRequestStart(controller: Controller): void
  onResponseStart(controller: Controller, status: number, headers: IncomingHttpHeaders, text: string): void
  onResponseData(controller: Controller, chunk: Buffer): void
  onResponseEnd(controller: Controller): void
  onResponseError(controller: Controller, error: Error): void
}

/** undici's defaults: for an idle connection, and for the headers and each part of the body. */
const keepAliveMs = 4000
const responseTimeoutMs = 300_000

const { request: httpRequest } = http
const { request: httpsRequest } = https

export class FetchDispatcher {
  readonly #plain = new http.Agent({ keepAlive: true, timeout: keepAliveMs })
  readonly #secure = new https.Agent({ keepAlive: true, timeout: keepAliveMs })

  dispatch({ origin, path, method, headers, body }: DispatchOptions, handler: Handler): boolean {
    const [send, agent] = origin.startsWith('https:')
      ? [httpsRequest, this.#secure]
      : [httpRequest, this.#plain]
    const request = send(origin, { path, method, headers, agent, timeout: responseTimeoutMs })
    relay(request, handler)
    if (body === null || typeof body === 'string' || ArrayBuffer.isView(body)) request.end(body)
    else {
      if (!request.hasHeader('content-length')) request.setHeader('transfer-encoding', 'chunked')
      Readable.from(body)
        .on('error', (error) => request.destroy(error))
        .pipe(request)
    }
    return true
  }
}

/** Reports the response to the handler, and then either its end or one error. */
function relay(request: ClientRequest, handler: Handler): void {
  let response: IncomingMessage | null = null
  let isOver = false
  const fail = (error: Error): void => {
    if (isOver) return
    isOver = true
    request.destroy()
    handler.onResponseError(controller, error)
  }
  const controller: Controller = {
    rawHeaders: [],
    aborted: false,
    abort: (reason) => {
      controller.aborted = true
      fail(reason)
    },
    pause: () => void response?.pause(),
    resume: () => void response?.resume(),
  }
  request.on('error', (error) => fail(translated(error)))
  request.on('timeout', () => fail(timeoutError(response === null ? 'Headers' : 'Body')))
  request.on('response', (incoming) => {
    response = incoming
    controller.rawHeaders = incoming.rawHeaders.map((text) => Buffer.from(text, 'latin1'))
    incoming.on('error', (error) => fail(translated(error)))
    incoming.on('data', (chunk: Buffer) => isOver || handler.onResponseData(controller, chunk))
    incoming.on('end', () => {
      if (isOver) return
      isOver = true
      handler.onResponseEnd(controller)
    })
    handler.onResponseStart(
      controller,
      incoming.statusCode ?? 0,
      incoming.headers,
      incoming.statusMessage ?? '',
    )
  })
  handler.onRequestStart(controller)
}

/** node:http reports an early end of the connection as a reset without a system call; undici has an error for it. */
function translated(error: NodeJS.ErrnoException): Error {
  if (error.code === 'ETIMEDOUT') return timeoutError('Connect')
  if (error.code !== 'ECONNRESET' || error.syscall !== undefined) return error
  return Object.assign(new Error('other side closed'), { name: 'SocketError', code: 'UND_ERR_SOCKET' })
}

function timeoutError(phase: 'Connect' | 'Headers' | 'Body'): Error {
  const code = `UND_ERR_${phase.toUpperCase()}_TIMEOUT`
  return Object.assign(new Error(`${phase} Timeout Error`), { name: `${phase}TimeoutError`, code })
}
