/**
 * Ports for programs that must know theirs before they start, or keep it across restarts.
 *
 * A process reserves a TCP port by binding the UDP port of the same number. That leaves the TCP port free, excludes
 * other test processes, and ends with the process, even if it is killed.
 */
import { randomInt } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { createServer } from 'node:net'

const host = '127.0.0.1'
/** Below the ephemeral range of every system, from which any outgoing connection could take the port meanwhile. */
const [first, end] = [10_000, 32_000]
const attemptsMax = 100

export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const port = randomInt(first, end)
    if (await reservePorts([port])) return port
  }
  throw new Error(`found no free port from ${first} to ${end}`)
}

export const freePorts = (count: number): Promise<number[]> =>
  Promise.all(Array.from({ length: count }, freePort))

/** Returns a number of thousands at which all these offsets are reserved ports. */
export async function freePortsAt(offsets: readonly number[]): Promise<number> {
  for (let base = first; base + Math.max(...offsets) < end; base += 1000) {
    if (await reservePorts(offsets.map((offset) => base + offset))) return base / 1000
  }
  throw new Error(`found no free ports from ${first} to ${end}`)
}

/** Reserves all these ports until the process ends, or none if one is reserved or in use. */
export async function reservePorts(ports: readonly number[]): Promise<boolean> {
  const locks: Socket[] = []
  for (const port of ports) {
    const lock = createSocket('udp4').unref()
    locks.push(lock)
    if ((await tryBind(lock, port)) && (await isFree(port))) continue
    for (const held of locks) held.close()
    return false
  }
  return true
}

function tryBind(socket: Socket, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    socket.once('error', () => resolve(false)).bind(port, host, () => resolve(true))
  })
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen(port, host, () => server.close(() => resolve(true)))
  })
}
