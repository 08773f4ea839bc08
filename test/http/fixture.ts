/** A broker in memory with its HTTP port, and requests to it. */
import type { Test } from 'tap'
import { Client } from '../../client/client.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import { Settings } from '../../src/config/settings.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { startBroker } from '../../src/main.ts'
import { SimDisk } from '../../src/sim/sim-disk.ts'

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
  const all = new Settings()
  all.set('group.initial.rebalance.delay.ms', '0', 'file')
  for (const [name, value] of Object.entries(settings)) all.set(name, value, 'flag')
  const events: BrokerEvent[] = []
  const world = nodeWorld()
  const broker = await startBroker({
    nodeId: 1,
    dataDir: '/memory',
    host: '127.0.0.1',
    port: 0,
    advertised: null,
    settings: all,
    onEvent: (event) => void events.push(event),
    http: { port: 0 },
    world: { ...world, disk: new SimDisk({ clock: world.clock }).mount() },
  })
  const client = new Client({ bootstrap: broker.bootstrap })
  t.teardown(async () => {
    await client.close()
    await broker.stop()
  })
  const url = broker.http ?? ''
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
