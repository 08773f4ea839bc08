/**
 * The one spelling of an IP address, which is Java's: Kafka compares the hosts of ACLs as text with what
 * InetAddress.getHostAddress returns. IPv6 has all eight groups without leading zeros, and an IPv4-mapped
 * address is IPv4. A zone (%eth0) is dropped. Returns null for anything that is not an IP address.
 */
export function canonicalAddress(text: string): string | null {
  if (!text.includes(':')) return octetsOf(text)?.join('.') ?? null
  const groups = groupsOf(text.replace(/^\[(.*)\]$/, '$1').replace(/%.+$/, ''))
  if (groups === null) return null
  const isMapped = groups.slice(0, 6).join() === '0,0,0,0,0,65535'
  if (!isMapped) return groups.map((group) => group.toString(16)).join(':')
  return groups
    .slice(6)
    .flatMap((group) => [group >> 8, group & 255])
    .join('.')
}

/** A leading zero means octal to some programs and nothing to others, so it is rejected. */
function octetsOf(text: string): number[] | null {
  const parts = text.split('.')
  const isValid =
    parts.length === 4 && parts.every((part) => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) < 256)
  return isValid ? parts.map(Number) : null
}

function groupsOf(text: string): number[] | null {
  const lastColon = text.lastIndexOf(':')
  const [a, b = 0, c = 0, d = 0] = octetsOf(text.slice(lastColon + 1)) ?? []
  const hex =
    a === undefined
      ? text
      : `${text.slice(0, lastColon)}:${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`
  const [head = [], tail, ...more] = hex.split('::').map((half) => (half === '' ? [] : half.split(':')))
  const omitted = 8 - head.length - (tail?.length ?? 0)
  if (more.length > 0 || (tail === undefined ? omitted !== 0 : omitted < 1)) return null
  const groups = [...head, ...Array<string>(omitted).fill('0'), ...(tail ?? [])]
  return groups.every((group) => /^[\da-f]{1,4}$/i.test(group))
    ? groups.map((group) => Number.parseInt(group, 16))
    : null
}
