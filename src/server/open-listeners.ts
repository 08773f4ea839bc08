/** Opens the listeners of a broker, and has it join its cluster under their addresses. */
import { type ClientListener, isWildcard, type Listener } from '../config/listeners.ts'
import type { Server } from './server.ts'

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
export function advertisedOf(
  { name, protocol, host, port, advertised }: ClientListener,
  machineName: string,
): Listener {
  const own = isWildcard(host) ? machineName : host
  return { name, protocol, host: advertised?.host || own, port: advertised?.port || port }
}
