/** Node's `fetch` has no option for certificates, so requests with TLS options go through node:https. */
import type { IncomingMessage } from 'node:http'
import { type PinnedAddress, raceAddresses } from '../../src/io/address-race.ts'
import type { TlsSettings } from './tls.ts'

export interface HttpRequest {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal: AbortSignal
}

/** The part of `fetch` that the client uses. */
export type HttpFetch = (
  url: string,
  request: HttpRequest,
) => Promise<{ status: number; text(): Promise<string> }>

const responseBytesMax = 64 * 1024 * 1024

/** For https URLs only. Redirects are not followed. */
export function httpsFetch(tls: TlsSettings): HttpFetch {
  const https = process.getBuiltinModule('node:https')
  // The shared agent would reuse connections that have a different certificate.
  const agent = new https.Agent({ keepAlive: true })
  return (url, { body, ...request }) =>
    new Promise((resolve, reject) => {
      const options = { ...tls.optionsFor(new URL(url).hostname.replace(/^\[|\]$/g, '')), ...request, agent }
      const open = (pinned: PinnedAddress) =>
        https
          .request(url, { ...options, ...pinned }, (response) =>
            resolve({ status: response.statusCode ?? 0, text: () => textOf(response) }),
          )
          .end(body)
      raceAddresses(open, reject)
    })
}

async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > responseBytesMax) throw new Error(`the response is larger than ${responseBytesMax} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
