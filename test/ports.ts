/** Ports for programs that must know theirs before they start, or keep it across restarts. */
import { randomInt } from 'node:crypto'
import { createServer } from 'node:net'

/** Below the ephemeral range of every system, from which any outgoing connection could take the port meanwhile. */
const [first, end] = [10_000, 30_000]
const attemptsMax = 100
const given = new Set<number>()

export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const port = randomInt(first, end)
    if (given.has(port)) continue
    given.add(port)
    if (await isFree(port)) return port
  }
  throw new Error(`found no free port from ${first} to ${end}`)
}

export const freePorts = (count: number): Promise<number[]> =>
  Promise.all(Array.from({ length: count }, freePort))

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
