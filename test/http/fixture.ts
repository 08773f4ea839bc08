/** A broker in memory with its HTTP port, and requests to it. */
import type { Test } from 'tap'
import { Client } from '../../client/client.ts'
import { type BrokerEvent, startCluster } from '../../src/testkit/embedded/embedded.ts'

export interface Answer {
  readonly status: number
  readonly headers: Headers
  // Each test knows the shape of what it asks for.
  readonly body: never
}

export interface HttpFixture {
  readonly url: string
  readonly client: Client
  readonly events: readonly BrokerEvent[]
  /** A body that is no string is sent as JSON. */
  request(method: string, path: string, body?: unknown, headers?: Record<string, string>): Promise<Answer>
}

export async function startHttp(
  t: Test,
  settings: Readonly<Record<string, string>> = {},
): Promise<HttpFixture> {
  const events: BrokerEvent[] = []
  const cluster = await startCluster({ settings, http: true, onEvent: (event) => void events.push(event) })
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(async () => {
    await client.close()
    await cluster.stop()
  })
  const url = cluster.brokers[0]?.http ?? ''
  return {
    url,
    client,
    events,
    async request(method, path, body, headers = {}) {
      const response = await fetch(url + path, {
        method,
        headers: { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers },
        ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
      })
      const text = await response.text()
      const isJson = /\bjson\b/.test(response.headers.get('content-type') ?? '')
      return {
        status: response.status,
        headers: response.headers,
        body: (isJson && text !== '' ? JSON.parse(text) : text) as never,
      }
    },
  }
}
