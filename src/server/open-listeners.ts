/** Opens the listeners of a broker, and has it join its cluster under their addresses. */
import {
  type ClientListener,
  formatHostPort,
  type HostPort,
  isWildcard,
  type Listener,
  type SecurityProtocol,
} from '../config/listeners.ts'
import type { Server } from './server.ts'

export interface RunningListener {
  readonly name: string
  readonly protocol: SecurityProtocol
  /** Where its clients connect, HOST:PORT. */
  readonly bootstrap: string
  /** The address that its clients are told, HOST:PORT. */
  readonly advertised: string
}

export interface JoiningBroker {
  join(advertised: readonly Listener[]): Promise<void>
}

/**
 * Clients may know a fixed port, so it opens only when the broker has joined. A free port is known only after
 * listening, and the broker needs it to join. Returns the listeners with their ports. After a failure the server is closed.
 */
export async function openListeners(
  server: Server,
  broker: JoiningBroker,
  configured: readonly ClientListener[],
  machineName: string,
): Promise<ClientListener[]> {
  try {
    for (const listener of configured) await server.prepare(listener)
    const listeners: ClientListener[] = []
    for (const listener of configured) {
      const { port } = listener.port === 0 ? await server.listen(listener) : listener
      listeners.push({ ...listener, port })
    }
    await broker.join(listeners.map((listener) => advertisedOf(listener, machineName)))
    for (const listener of configured) if (listener.port !== 0) await server.listen(listener)
    return listeners
  } catch (error) {
    await server.close(0)
    throw error
  }
}

/** The listener with the address that its clients are told. */
function advertisedOf(
  { name, protocol, host, port, advertised }: ClientListener,
  machineName: string,
): Listener {
  const own = isWildcard(host) ? machineName : host
  return { name, protocol, host: advertised?.host || own, port: advertised?.port || port }
}

export function runningListener(listener: ClientListener, machineName: string): RunningListener {
  const { name, protocol } = listener
  return {
    name,
    protocol,
    bootstrap: bootstrapOf(listener),
    advertised: formatHostPort(advertisedOf(listener, machineName)),
  }
}

export const bootstrapOf = ({ host, port }: HostPort): string => `${connectable(host)}:${port}`

/** Formats a host for HOST:PORT. A wildcard address accepts connections and is no address to connect to. */
export const connectable = (host: string) =>
  isWildcard(host) ? '127.0.0.1' : host.includes(':') ? `[${host}]` : host
