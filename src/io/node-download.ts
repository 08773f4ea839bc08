/** Loads a small document over HTTP or HTTPS. */

import { asError, Faulted } from '../base/errors.ts'
import { timerDelay } from '../base/timer-delay.ts'
import { type PinnedAddress, raceAddresses } from './address-race.ts'
import { decodeLossy } from './text-encoding.ts'

export interface DownloadLimits {
  readonly bytesMax: number
  /** The timeout for the whole download. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

export type Download = (url: URL, limits: DownloadLimits) => Promise<string>

/** Follows no redirect, so only the configured server is contacted. @throws Faulted('net') */
export const nodeDownload: Download = async (url, { bytesMax, timeoutMs, signal }) => {
  const { get } = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  const { setTimeout, clearTimeout } = await import('node:timers')
  return await new Promise((resolve, reject) => {
    const fail = (cause: unknown): void => {
      reject(
        new Faulted('net', `GET ${url.origin}${url.pathname}`, {
          cause: asError(cause),
        }),
      )
      clearTimeout(timer)
      abandon()
    }
    const open = (pinned: PinnedAddress) =>
      get(url, { agent: false, signal, headers: { accept: 'application/json' }, ...pinned }, (response) => {
        const chunks: Buffer[] = []
        let bytes = 0
        response.on('error', fail)
        if (response.statusCode !== 200) return fail(`the status is ${response.statusCode}`)
        response.on('data', (chunk: Buffer) => {
          bytes += chunk.length
          if (bytes > bytesMax) fail(`the response is larger than ${bytesMax} bytes`)
          else chunks.push(chunk)
        })
        response.on('end', () => {
          clearTimeout(timer)
          resolve(decodeLossy(Buffer.concat(chunks)))
        })
      })
    const abandon = raceAddresses(open, fail)
    const timer = setTimeout(() => fail(`no complete response within ${timeoutMs} ms`), timerDelay(timeoutMs))
  })
}
