import type { Test } from 'tap'
import type { ClientOptions, Logger } from '../../client/base/settings.ts'
import { Client } from '../../client/client.ts'
import { loopTransport } from './loop-transport.ts'

/** Creates a client that is closed when the test ends. */
export function createClient(t: Test, bootstrap: string, options: Partial<ClientOptions> = {}): Client {
  const client = new Client({ bootstrap, requestTimeoutMs: 60_000, retryBackoffMs: 5, ...options })
  t.teardown(() => client.close({ timeoutMs: 50 }))
  return client
}

/** Creates a client whose calls fail within a second of its `LoopClock`. */
export function createImpatientClient(
  t: Test,
  bootstrap: string,
  options: Partial<ClientOptions> = {},
): Client {
  return createClient(t, bootstrap, {
    transport: loopTransport(t),
    bootstrapTimeoutMs: 0,
    requestTimeoutMs: 300,
    connectTimeoutMs: 300,
    callTimeoutMs: 1_000,
    retryBackoffMs: 10,
    ...options,
  })
}

/** Creates a logger that collects the messages of warnings. */
export function warningLogger(): { logger: Logger; warnings: string[] } {
  const warnings: string[] = []
  const warn = (_details: object, message: string): void => void warnings.push(message)
  return { logger: { debug() {}, info() {}, warn, error() {} }, warnings }
}
