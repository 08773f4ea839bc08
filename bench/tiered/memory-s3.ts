/** An S3 server for uploads and ranged downloads. It keeps objects in memory and checks nothing, to save CPU time. */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

interface Stored {
  readonly chunks: readonly Buffer[]
  readonly size: number
}

const objects = new Map<string, Stored>()

function sendRange({ chunks, size }: Stored, range: string, response: ServerResponse): void {
  const [first = 0, last = 0] = range.slice('bytes='.length).split('-').map(Number)
  const end = Math.min(size, last + 1)
  if (first >= end) return void response.writeHead(416).end()
  response
    .writeHead(206, { 'content-length': end - first, 'content-range': `bytes ${first}-${end - 1}/${size}` })
    .cork()
  let position = 0
  for (const chunk of chunks) {
    if (position < end && position + chunk.length > first)
      response.write(chunk.subarray(Math.max(0, first - position), end - position))
    position += chunk.length
  }
  response.end()
}

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { pathname } = new URL(request.url ?? '', 'http://store')
  const key = pathname.split('/').slice(2).join('/')
  const chunks = (await request.toArray()) as Buffer[]
  const stored = objects.get(key)
  if (request.method === 'PUT') {
    objects.set(key, { chunks, size: Number(request.headers['content-length']) })
    response.end()
  } else if (stored === undefined) response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>')
  else sendRange(stored, request.headers.range ?? '', response)
}

const server = createServer(
  (request, response) => void serve(request, response).catch(() => response.destroy()),
)
server.listen(0, '127.0.0.1', () =>
  process.stdout.write(`http://127.0.0.1:${(server.address() as AddressInfo).port}\n`),
)
