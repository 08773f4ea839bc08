/** Broker addresses as text: HOST:PORT. */
import { describeValue } from './describe-value.ts'
import { InvalidArgument } from './errors.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

export type SecurityProtocol = 'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'

export function securityProtocol(hasTls: boolean, hasSasl: boolean): SecurityProtocol {
  return `${hasSasl ? 'SASL_' : ''}${hasTls ? 'SSL' : 'PLAINTEXT'}`
}

/**
 * Parses 'a:9092,b:9092', or a list of such texts.
 * @throws InvalidArgument
 */
export function parseBootstrap(
  bootstrap: string | readonly string[],
  protocol: SecurityProtocol = 'PLAINTEXT',
): readonly Address[] {
  const parts = typeof bootstrap === 'string' ? [bootstrap] : bootstrap
  if (!Array.isArray(parts) || !parts.every((part) => typeof part === 'string'))
    throw new InvalidArgument(
      `bootstrap must be HOST:PORT or a list of them, not ${describeValue(bootstrap)}`,
    )
  const addresses = parts
    .flatMap((part) => part.split(','))
    .map((part) => part.trim())
    .filter((part) => part !== '')
    .map((part) => parseAddress(part, protocol))
  if (addresses.length === 0) throw new InvalidArgument('bootstrap must name at least one HOST:PORT')
  return addresses
}

/**
 * Parses 'host:port', '[v6]:port' or 'v6:port'. The port defaults to 9092. As with Kafka's tools, the security
 * protocol may precede the address: SASL_SSL://host:port.
 * @throws InvalidArgument
 */
export function parseAddress(text: string, expected: SecurityProtocol = 'PLAINTEXT'): Address {
  const [, protocol, rest = ''] = /^(?:([\w-]+):\/\/)?(.*)$/.exec(text) ?? []
  if (text.includes('@')) throw new InvalidArgument('bootstrap: an address cannot contain credentials')
  if (protocol !== undefined && protocol.toUpperCase() !== expected) {
    const state = expected.endsWith('SSL') ? 'encrypted' : 'not encrypted'
    throw new InvalidArgument(
      `bootstrap: '${text}' asks for ${protocol}, but the security settings amount to ${expected}: connections are ${state}`,
    )
  }
  const match =
    /^(?:\[([\da-fA-F:.]+(?:%\w+)?)\]|([^\s:/[\]]+))(?::(\d{1,5}))?$/.exec(rest) ??
    /^([\da-fA-F]*(?::[\da-fA-F.]*){2,}(?:%\w+)?)()?:(\d{1,5})$/.exec(rest)
  const host = match?.[1] ?? match?.[2]
  const port = Number(match?.[3] ?? 9092)
  if (host === undefined || port > 65535) {
    throw new InvalidArgument(`bootstrap: '${text}' is not HOST:PORT, such as 127.0.0.1:9092 or [::1]:9092`)
  }
  return { host, port }
}

export function formatAddress(address: Address): string {
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`
}
