/** Responds with a problem document to a request that Node's parser rejects. Node itself sends no body. */
import { type Server, type ServerResponse, STATUS_CODES } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Clock } from '../io/world.ts'
import { problemDocument, problemMediaType } from './problem-document.ts'

/**
 * How long to keep reading before a close. Closing a socket with unread data resets it, and the client would lose the
 * response.
 */
const lingerMs = 2000

function reasonOf(code: string): [status: number, detail: string] | null {
  if (code === 'HPE_HEADER_OVERFLOW') return [431, 'the path, query and headers of the request are too long']
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return [408, 'the request has not arrived in time']
  return code.startsWith('HPE_') ? [400, `the request is not valid HTTP (${code})`] : null
}

export function respondToClientErrors(server: Server, clock: Pick<Clock, 'setTimer'>): void {
  const responses = new WeakMap<Duplex, ServerResponse>()
  const rejected = new WeakSet<Duplex>()
  server.on('request', ({ socket }, response) => void responses.set(socket, response))
  server.on('clientError', ({ code = '' }: NodeJS.ErrnoException, socket) => {
    const reason = reasonOf(code)
    // Respond only once: the parser raises the error again for each further chunk of a rejected request.
    if (reason !== null && rejected.has(socket)) return
    const last = responses.get(socket)
    const isResponding = last?.headersSent === true && !last.writableFinished
    if (reason === null || !socket.writable || isResponding) return void socket.destroy()
    rejected.add(socket)
    const [status, detail] = reason
    const title = STATUS_CODES[status] ?? ''
    const body = JSON.stringify(problemDocument(status, title, detail))
    const headers = `connection: close\r\ncontent-type: ${problemMediaType}\r\ncontent-length: ${body.length}`
    socket.end(`HTTP/1.1 ${status} ${title}\r\n${headers}\r\n\r\n${body}`)
    const timer = clock.setTimer(lingerMs, () => socket.destroy())
    socket.once('close', () => timer.cancel())
  })
}
