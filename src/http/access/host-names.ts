/**
 * The `Host` headers that are accepted without authentication. A web page can make its own name resolve to this
 * broker (DNS rebinding). The browser then treats the broker as the page's origin, and only `Host` gives it away.
 */
import { isIP } from 'node:net'
import { Refused } from '../../base/errors.ts'

export class HostNames {
  readonly #names: ReadonlySet<string>
  readonly #acceptsAddresses: boolean

  /**
   * @param host the address that HTTP listens on
   * @param own the names by which the broker is known anyway, such as the advertised ones
   * @param configured the items of `lograft.http.allowed.hosts`
   * @throws Refused INVALID_CONFIG
   */
  constructor(host: string, own: readonly string[], configured: readonly string[]) {
    const names = [host, ...own].flatMap((name) => hostNameOf(name) ?? [])
    this.#names = new Set([...names, ...configured.map(parseAllowed)])
    // Off loopback, accept any IP address: it cannot be rebound, and behind a port mapping the broker's is unknown.
    this.#acceptsAddresses = !isLoopback(host)
  }

  /** Whether a `Host` header is accepted. A missing one is: browsers always send it, but some health checks do not. */
  accepts(header: string | undefined): boolean {
    if (header === undefined || this.#names.has('*')) return true
    const name = hostNameOf(header)
    if (name === null) return false
    return isLoopback(name) || this.#names.has(name) || (this.#acceptsAddresses && isIP(name) !== 0)
  }
}

export function isLoopback(host: string): boolean {
  const name = hostNameOf(host) ?? ''
  return name === 'localhost' || name === '::1' || (isIP(name) === 4 && name.startsWith('127.'))
}

/** Returns the canonical name or address in HOST[:PORT], or null for anything else. */
function hostNameOf(text: string): string | null {
  const authority = isIP(text) === 6 ? `[${text}]` : text
  if (/[\s/\\@?#%]/.test(authority) || !URL.canParse(`http://${authority}`)) return null
  return new URL(`http://${authority}`).hostname.replace(/^\[|\]$|\.$/g, '')
}

function parseAllowed(item: string): string {
  const name = item === '*' ? item : hostNameOf(item)
  if (name !== null && /^(\*|[\w.:-]+)$/.test(name)) return name
  throw new Refused(
    'INVALID_CONFIG',
    `setting 'lograft.http.allowed.hosts' must list host names such as kafka.example.com, or be *, not '${item}'`,
  )
}
