/**
 * Lets Node's `fetch` reach a distant host with several addresses (see src/io/address-race.ts). `fetch` exposes neither
 * its sockets nor their options, and replacing it would bypass an application's proxy and mocks. So Node's default
 * timeout for an address is raised, but only after a timeout, and only for the instant in which `fetch` opens a socket.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import net from 'node:net'
import type { HttpFetch } from './https-fetch.ts'

/** The longest delay between addresses that RFC 8305 recommends, in section 5. */
const patientAttemptMs = 2000

interface FetchFailure {
  readonly name?: string
  readonly code?: string
  readonly errors?: readonly NodeJS.ErrnoException[]
  readonly cause?: FetchFailure
}

export function patientFetch(fetch: HttpFetch): HttpFetch {
  let hasTimedOut = false
  return async (url, request) => {
    const send = () => fetch(url, request)
    const isPatient = hasTimedOut
    hasTimedOut = false
    if (isPatient) return await patiently(send)
    try {
      return await send()
    } catch (error) {
      const { name, cause } = (error ?? {}) as FetchFailure
      // Node wraps the errors of the addresses twice. The `fetch` of an application may wrap them once.
      const errors = cause?.errors ?? cause?.cause?.errors
      // No address has connected, so nothing was sent, and any request can be repeated.
      if (errors?.some(({ code, syscall }) => code === 'ETIMEDOUT' && syscall === 'connect'))
        return await patiently(send)
      hasTimedOut = name === 'TimeoutError' || cause?.code === 'UND_ERR_CONNECT_TIMEOUT'
      throw error
    }
  }
}

/** `fetch` publishes here just before it calls `net.connect`, which reads the default synchronously. */
const beforeConnect = 'undici:client:beforeConnect'

async function patiently<Result>(send: () => Promise<Result>): Promise<Result> {
  const raiseDefault = (): void => {
    const usualMs = net.getDefaultAutoSelectFamilyAttemptTimeout()
    if (usualMs >= patientAttemptMs) return
    net.setDefaultAutoSelectFamilyAttemptTimeout(patientAttemptMs)
    // Unlike `queueMicrotask`, a promise is not held back by fake timers.
    void Promise.resolve(usualMs).then(net.setDefaultAutoSelectFamilyAttemptTimeout)
  }
  subscribe(beforeConnect, raiseDefault)
  try {
    return await send()
  } finally {
    unsubscribe(beforeConnect, raiseDefault)
  }
}
