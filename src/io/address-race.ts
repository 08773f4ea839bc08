/**
 * Node tries the addresses of a host one after the other, and abandons each but the last after 250 or 500 ms. So it never
 * reaches a distant host whose last address does not work. Here, each abandoned address gets a parallel attempt
 * without that limit, and the first attempt that connects ends the others, as in RFC 8305.
 * @source `internalConnectMultipleTimeout` in Node's lib/net.js
 */
import type { ClientRequest } from 'node:http'
import type { LookupFunction, Socket } from 'node:net'

/** Connection options that select one address of the host. They are empty for the first attempt. */
export interface PinnedAddress {
  readonly lookup?: LookupFunction
}

/**
 * Only one attempt ever sends data. Returns a function that destroys all attempts.
 * @param open starts an attempt, and listens for all of its events but 'error'
 * @param onError gets the error of the last attempt that is left, also after that has connected
 */
export function raceAddresses<Attempt extends Socket | ClientRequest>(
  open: (pinned: PinnedAddress) => Attempt,
  onError: (error: NodeJS.ErrnoException, attempt: Attempt) => void,
): () => void {
  const attempts = new Set<Attempt>()

  function keepOnly(winner: Attempt | null): void {
    for (const attempt of attempts) {
      if (attempt === winner) continue
      attempts.delete(attempt)
      attempt.destroy()
    }
  }

  function watch(attempt: Attempt, socket: Socket): void {
    socket.once('connect', () => keepOnly(attempt))
    socket.on('connectionAttemptTimeout', (address: string, _port: number, family: number) => {
      // Node's timer also fires for a socket that was destroyed meanwhile.
      if (socket.destroyed) return
      start({ lookup: (_host, _options, done) => queueMicrotask(() => done(null, [{ address, family }])) })
    })
  }

  function start(pinned: PinnedAddress): void {
    const attempt = open(pinned)
    const events: NodeJS.EventEmitter = attempt
    attempts.add(attempt)
    events.on('error', (error: Error) => {
      if (attempts.delete(attempt) && attempts.size === 0) onError(error, attempt)
    })
    if ('setHeader' in attempt)
      events.once('socket', (socket: Socket) =>
        socket.connecting ? watch(attempt, socket) : keepOnly(attempt),
      )
    else watch(attempt, attempt)
  }

  start({})
  return () => keepOnly(null)
}
