/** An HTTP server on loopback that gives scripted responses, for what real servers cannot be made to do. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { Test } from 'tap'

export type Responder = (response: ServerResponse, request: IncomingMessage) => unknown

export interface MockServer {
  readonly endpoint: string
  readonly requests: {
    readonly line: string
    readonly headers: IncomingMessage['headers']
    readonly body: Buffer
  }[]
  /** Each request takes the first. Without one it gets an empty response with status 200. */
  readonly script: Responder[]
  readonly connections: number
}

export async function startMock(t: Test, tls?: { key: string; cert: string }): Promise<MockServer> {
  const mock = {
    endpoint: '',
    requests: [] as MockServer['requests'],
    script: [] as Responder[],
    connections: 0,
  }
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = await buffer(request)
    mock.requests.push({ line: `${request.method} ${request.url}`, headers: request.headers, body })
    const responder = mock.script.shift() ?? respond(200)
    responder(response, request)
  }
  const server = tls === undefined ? createServer() : createTlsServer(tls)
  server.on('request', (request, response) => void serve(request, response).catch(() => response.destroy()))
  server.on('connection', () => mock.connections++)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  mock.endpoint = `http${tls === undefined ? '' : 's'}://127.0.0.1:${(server.address() as AddressInfo).port}`
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  return mock
}

export interface MockProxy {
  readonly endpoint: string
  readonly tunnels: IncomingMessage[]
  /** The response to CONNECT; null for none. */
  status: number | null
}

/** A proxy whose tunnels all lead to `target`. */
export async function startProxy(
  t: Test,
  target: MockServer,
  tls?: { key: string; cert: string },
): Promise<MockProxy> {
  const server = tls === undefined ? createServer() : createTlsServer(tls)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http${tls === undefined ? '' : 's'}://127.0.0.1:${(server.address() as AddressInfo).port}`
  const proxy: MockProxy = { endpoint, tunnels: [], status: 200 }
  server.on('connect', (request: IncomingMessage, socket: Socket) => {
    proxy.tunnels.push(request)
    socket.on('error', () => socket.destroy())
    if (proxy.status !== null) socket.write(`HTTP/1.1 ${proxy.status} Status\r\n\r\n`)
    if (proxy.status === 200)
      pipeline(socket, connect(Number(new URL(target.endpoint).port), '127.0.0.1'), socket, () =>
        socket.destroy(),
      )
  })
  t.teardown(() => {
    for (const { socket } of proxy.tunnels) socket.destroy()
    server.close()
  })
  return proxy
}

export const respond =
  (status: number, body = '', headers = {}): Responder =>
  (response) =>
    response.writeHead(status, headers).end(body)

export const errorXml = (code: string, message = 'Sorry.', more = ''): string =>
  `<?xml version="1.0"?>\n<Error><Code>${code}</Code><Message>${message}</Message>${more}</Error>`
