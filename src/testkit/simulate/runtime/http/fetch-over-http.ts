/**
 * Enough of `fetch` for the schema registry: no redirects, streaming or decompression. Node's own function is out of
 * reach if a test has replaced it before this module was loaded.
 */
import http, { type IncomingMessage } from 'node:http'

const bodilessStatuses = [204, 205, 304]
const { request: httpRequest } = http

export async function fetchOverHttp(input: string | URL | Request, init?: RequestInit): Promise<Response> {
  const request = new Request(input, init)
  const { url, method } = request
  const signal = init?.signal ?? request.signal
  const body = request.body === null ? undefined : Buffer.from(await request.arrayBuffer())
  const options = { method, headers: Object.fromEntries(request.headers), signal, agent: false }
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      httpRequest(url, options, resolve).on('error', reject).end(body)
    })
    const content = Buffer.concat(await response.toArray())
    const { statusCode: status = 0, statusMessage: statusText = '', headersDistinct } = response
    const headers = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [
      name,
      values.join(', '),
    ])
    const result = new Response(bodilessStatuses.includes(status) ? null : content, {
      status,
      statusText,
      headers,
    })
    return Object.defineProperty(result, 'url', { value: url })
  } catch (cause) {
    throw signal.aborted ? signal.reason : new TypeError('fetch failed', { cause })
  }
}
