/** Whole brokers on real sockets, with their data in a temporary directory. */
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect as connectPlain, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import type { Test } from 'tap'
import { parseBootstrap } from '../../../client/base/address.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { type RunningBroker, type StartOptions, startBroker } from '../../../src/main.ts'
import type { BrokerEvent } from '../../../src/testkit/embedded/embedded.ts'
import type { Identity } from '../../support/certificates.ts'
import { PoisonedBuffers } from '../../support/poisoned-buffers.ts'
import { type SettingValues, settingsOf } from '../../support/settings.ts'

const root = mkdtempSync(join(tmpdir(), 'lograft-tls-'))
process.once('exit', () => rmSync(root, { recursive: true, force: true }))

export const temporaryDirectory = (): string => mkdtempSync(join(root, 'directory-'))

/** The settings of a broker with this key, which trusts the authority of it. */
export const inlineStores = ({ key, cert, ca }: Identity) => ({
  'ssl.keystore.key': key,
  'ssl.keystore.certificate.chain': cert,
  'ssl.truststore.certificates': ca,
})

export class Events {
  readonly all: BrokerEvent[] = []
  readonly #emitter = new EventEmitter()
  readonly #taken = new Set<BrokerEvent>()

  readonly add = (event: BrokerEvent): void => {
    this.all.push(event)
    this.#emitter.emit('event')
  }

  named(name: string): string[] {
    return this.all.filter(({ event }) => event === name).map(({ message }) => message)
  }

  /** Waits for a matching event that no earlier call has returned, and returns its message. */
  async next(name: string, pattern = /./): Promise<string> {
    for (;;) {
      const found = this.all.find(
        (one) => one.event === name && pattern.test(one.message) && !this.#taken.has(one),
      )
      if (found !== undefined) {
        this.#taken.add(found)
        return found.message
      }
      await once(this.#emitter, 'event')
    }
  }
}

/** Begins to start a broker, which is stopped with the test whether or not it has joined. */
export function launch(t: Test, settings: SettingValues, options: Partial<StartOptions> = {}) {
  const events = new Events()
  const abort = new AbortController()
  const started = startBroker({
    nodeId: 1,
    dataDir: options.dataDir ?? temporaryDirectory(),
    host: '127.0.0.1',
    port: 0,
    advertised: null,
    settings: settingsOf({ 'lograft.disk.free.bytes.min': 0, ...settings }),
    onEvent: events.add,
    signal: abort.signal,
    world: { ...nodeWorld(), buffers: new PoisonedBuffers() },
    ...options,
  })
  const settled = started.catch(() => null)
  const stop = async (): Promise<void> => {
    abort.abort()
    await (await settled)?.stop()
  }
  t.teardown(stop)
  return { started, events, stop }
}

export async function start(t: Test, settings: SettingValues, options: Partial<StartOptions> = {}) {
  const { started, events, stop } = launch(t, settings, options)
  return { broker: await started, events, stop }
}

export function bootstrapOf({ listeners }: RunningBroker, name: string): string {
  return listeners.find((listener) => listener.name === name)?.bootstrap ?? ''
}

function addressOf(bootstrap: string): { host: string; port: number } {
  const [{ host, port } = { host: '', port: 0 }] = parseBootstrap(bootstrap)
  return { host, port }
}

/** Resolves when the client's side of the handshake is complete. */
export async function tlsSocket(t: Test, bootstrap: string, options: ConnectionOptions): Promise<TLSSocket> {
  const socket = connect({ ...addressOf(bootstrap), ...options }).on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'secureConnect')
  return socket
}

export async function plainSocket(t: Test, bootstrap: string): Promise<Socket> {
  const socket = connectPlain(addressOf(bootstrap)).on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  return socket
}

export const whenClosed = (socket: Socket): Promise<void> =>
  new Promise((resolve) => (socket.closed ? resolve() : void socket.resume().once('close', () => resolve())))
