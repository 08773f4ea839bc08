/**
 * Preloaded into the processes of a page. It moves the default ports to those in MANUAL_PORTS, so that a command without
 * an address takes its usual path, and reaches the page's own broker instead of the developer's.
 */
import { Server, Socket } from 'node:net'

const ports = JSON.parse(process.env.MANUAL_PORTS ?? '{}') as Record<string, number>

function moved(address: unknown): unknown {
  if (typeof address === 'number') return ports[address] ?? address
  // net.connect passes its arguments in an array that it has marked.
  if (Array.isArray(address)) return Object.assign(address, [moved(address[0])])
  const hasPort = typeof address === 'object' && address !== null && 'port' in address
  return hasPort ? { ...address, port: ports[String(address.port)] ?? address.port } : address
}

for (const [prototype, method] of [
  [Socket.prototype, 'connect'],
  [Server.prototype, 'listen'],
] as const) {
  const original = Reflect.get(prototype, method) as (...args: unknown[]) => unknown
  Reflect.set(prototype, method, function (this: unknown, address: unknown, ...rest: unknown[]) {
    return original.call(this, moved(address), ...rest)
  })
}
