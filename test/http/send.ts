/** An HTTP request with what `fetch` does not offer: any `Host` header, the client's address, and certificates. */

import type { IncomingHttpHeaders } from 'node:http'
import { request as plainRequest } from 'node:http'
import { type RequestOptions, request as tlsRequest } from 'node:https'
import { text } from 'node:stream/consumers'

export interface SendOptions
  extends Pick<RequestOptions, 'localAddress' | 'ca' | 'cert' | 'key' | 'rejectUnauthorized'> {
  readonly headers?: Readonly<Record<string, string>>
  /** Sent as JSON. */
  readonly body?: unknown
}

export interface Received {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
  /** Each test knows the shape of what it asks for. */
  readonly body: never
}

export function send(
  url: string,
  method: string,
  path: string,
  options: SendOptions = {},
): Promise<Received> {
  const { body, headers, ...connection } = options
  const type = body === undefined ? {} : { 'content-type': 'application/json' }
  const request = url.startsWith('https:') ? tlsRequest : plainRequest
  return new Promise((resolve, reject) => {
    request(
      url + path,
      { ...connection, method, agent: false, headers: { ...type, ...headers } },
      (response) => {
        text(response).then((content) => {
          const isJson = /\bjson\b/.test(response.headers['content-type'] ?? '') && content !== ''
          const parsed = (isJson ? JSON.parse(content) : content) as never
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            text: content,
            body: parsed,
          })
        }, reject)
      },
    )
      .on('error', reject)
      .end(body === undefined ? undefined : JSON.stringify(body))
  })
}

export const basic = (user: string, password: string) => ({
  authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`,
})

export const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
