/** Chooses the proxy for an address from HTTP_PROXY, HTTPS_PROXY and NO_PROXY, whose lower-case forms come first. */
import { BlockList, isIP } from 'node:net'
import { unescape as percentDecode } from 'node:querystring'
import { StoreFaulted } from '../../../io/object-store.ts'
import { awsVariable } from './aws-profile.ts'

export interface HttpProxy {
  /** Without the credentials, so messages may show it. */
  readonly url: URL
  readonly headers: Readonly<Record<string, string>>
}

/** Returns null for a direct connection. @throws StoreFaulted if the variable that applies is not an HTTP proxy */
export function proxyFor(target: URL, env: NodeJS.ProcessEnv): HttpProxy | null {
  const setting = settingFor(target, env)
  if (setting === null) return null
  const { variable, value } = setting
  const address = value.includes('://') ? value : `http://${value}`
  if (!/^https?:/i.test(address) || !URL.canParse(address))
    throw new StoreFaulted(
      'refused',
      `${variable} must be http://HOST:PORT or https://HOST:PORT: correct it, or add ${target.hostname} to NO_PROXY`,
    )
  const { origin, username, password } = new URL(address)
  const login = Buffer.from(percentDecode(`${username}:${password}`)).toString('base64')
  return { url: new URL(origin), headers: username === '' ? {} : { 'Proxy-Authorization': `Basic ${login}` } }
}

function settingFor(target: URL, env: NodeJS.ProcessEnv): { variable: string; value: string } | null {
  const read = (name: string) => awsVariable(env, name.toLowerCase()) ?? awsVariable(env, name) ?? ''
  const variable = target.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY'
  const value = read(variable)
  const exemptions =
    read('NO_PROXY')
      .toLowerCase()
      .match(/[^\s,]+/g) ?? []
  return value === '' || exemptions.some((entry) => exempts(entry, target)) ? null : { variable, value }
}

/** An entry is '*', a subnet, or an address or a domain with an optional port. A domain includes its subdomains. */
function exempts(entry: string, target: URL): boolean {
  if (entry === '*') return true
  const [, name = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  if (port !== undefined && port !== (target.port || (target.protocol === 'https:' ? '443' : '80')))
    return false
  const host = withoutBrackets(target.hostname)
  if (isIP(host) !== 0) return isInSubnet(host, withoutBrackets(name))
  return `.${host}`.endsWith(`.${name.replace(/^\*?\./, '')}`)
}

function isInSubnet(address: string, subnet: string): boolean {
  const [family, bitsMax] = isIP(address) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const [, network = '', bits = bitsMax] = /^([^/]*)(?:\/(\d+))?$/.exec(subnet) ?? []
  if (isIP(network) !== isIP(address) || Number(bits) > bitsMax) return false
  const list = new BlockList()
  list.addSubnet(network, Number(bits), family)
  return list.check(address, family)
}

const withoutBrackets = (host: string): string => host.replace(/[[\]]/g, '')
