/**
 * Binds a server to its port. Node binds only the first address of a host name, which for `localhost` is ::1 on macOS
 * and Windows. Most clients expect 127.0.0.1, so in that case both addresses are bound.
 */
import dns from 'node:dns'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type ServerOpts } from 'node:net'

/**
 * The number of attempts to listen on port 0. A port that is free on ::1 may be taken on 127.0.0.1. Linux may also give
 * two processes the same free port at the same moment, and reports that only when the second one listens.
 */
const freePortTries = 10

/** The error codes of a machine whose hosts file lists ::1 although IPv6 is disabled. */
const withoutIpv6: readonly unknown[] = ['EADDRNOTAVAIL', 'EAFNOSUPPORT']

let accepted = 0

/** Counts for all servers together, because they share the event loop. */
export const acceptedCount = (): number => accepted

/** The start of a handshake counts like an accept, because it also takes an iteration of the event loop. */
export function countHandshake(): void {
  accepted++
}

/**
 * Makes `server` listen. Resolves with null, or with a second server that passes the connections to ::1 on to `server`.
 * The caller closes both.
 * @param sockets the options with which `server` creates its sockets
 */
export async function listenOn(
  server: Server,
  { host, port }: { readonly host: string; readonly port: number },
  sockets: ServerOpts,
): Promise<Server | null> {
  server.on('connection', () => accepted++)
  const isDualStack = /^localhost\.?$/i.test(host) && (await firstAddressOf(host)) === '::1'
  for (let left = port === 0 ? freePortTries : 1; ; left--) {
    const ipv6 = isDualStack ? await forwardIpv6(server, port, sockets) : null
    try {
      const address = {
        host: isDualStack ? '127.0.0.1' : host,
        port: ipv6 === null ? port : boundPortOf(ipv6),
      }
      await bind(server, address)
      return ipv6
    } catch (error) {
      ipv6?.close()
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
      if (left > 1) continue
      if (ipv6 === null) throw error
      await bind(server, { host: '::1', port })
      process.emitWarning(
        `port ${port} is taken on 127.0.0.1, so only [::1]:${port} is served. Clients that use IPv4 for ${host} ` +
          'reach a different program: stop it, or choose a different port',
        'LograftWarning',
      )
      return null
    }
  }
}

/** Without `exclusive`, the workers of node:cluster would share a port, even port 0, and get its connections in turn. */
async function bind(
  server: Server,
  address: { readonly host: string; readonly port: number },
): Promise<void> {
  await once(server.listen({ ...address, exclusive: true }), 'listening')
}

export const boundPortOf = (server: Server): number => (server.address() as AddressInfo).port

/** Ignores a failed lookup, which `server.listen` repeats and reports. */
function firstAddressOf(host: string): Promise<string | undefined> {
  return new Promise((resolve) => dns.lookup(host, (_, address) => resolve(address)))
}

async function forwardIpv6(to: Server, port: number, sockets: ServerOpts): Promise<Server | null> {
  const server = createServer(sockets, (socket) => to.emit('connection', socket))
  try {
    await bind(server, { host: '::1', port })
  } catch (error) {
    if (withoutIpv6.includes((error as NodeJS.ErrnoException).code)) return null
    throw error
  }
  return server.unref().on('error', (error) => to.emit('error', error))
}
