// @needs linux
// @slow listens on several loopback addresses
/** For generated configurations, no address or user is reachable that Kafka would not expose with the same file. */
import { writeFileSync } from 'node:fs'
import { connect as connectPlain } from 'node:net'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import t from 'tap'
import { nodeWorld } from '../../src/io/node-world.ts'
import type { Net } from '../../src/io/world.ts'
import { startBroker } from '../../src/main.ts'
import { SaslAuthenticate } from '../../src/protocol/apis/sasl-authenticate.ts'
import { SaslHandshake } from '../../src/protocol/apis/sasl-handshake.ts'
import { ContainerFiles } from '../../src/tools/cli/container-files.ts'
import { brokerOptions } from '../../src/tools/cli/start-options.ts'
import { basic, send } from '../http/send.ts'
import { plainModule } from '../security/authentication/fixture.ts'
import { temporaryDirectory } from '../security/tls/fixture.ts'
import { CertificateAuthority, type Identity } from '../support/certificates.ts'
import fc from '../support/fast-check.ts'
import { imageEnvironment } from '../tools/cli/kafka-env/container.ts'
import { frameOf } from './fixture.ts'

/** Each stands for an interface of the machine. Clients come from the first, unless they are to be kept out. */
const addresses = ['127.0.0.1', '127.0.0.2']
const blockedAddress = '127.0.0.9'
const names = ['a', 'b', 'c']
/** `shared` is in the section KafkaServer, and `stray` in a setting that Kafka ignores. */
const users = ['shared', 'stray', ...names]

const listener = fc.record({
  host: fc.constantFrom('', '0.0.0.0', '127.0.0.1', '127.0.0.2'),
  protocol: fc.constantFrom('PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_PLAINTEXT', 'SASL_SSL', 'SASL_SSL'),
  requiresCertificate: fc.boolean(),
  usersFrom: fc.constantFrom('setting', 'own section', 'shared section', 'setting without a mechanism'),
})
const configuration = fc.record({
  listeners: fc.array(listener, { minLength: 1, maxLength: names.length, size: 'max' }),
  source: fc.constantFrom('--config', '--config in the image', 'mounted file', 'variables'),
  isAdvertisedByVariable: fc.boolean(),
  httpTls: fc.constantFrom('auto', 'true'),
})
type Configuration = typeof configuration extends fc.Arbitrary<infer Value> ? Value : never
type Generated = Configuration['listeners'][number] & { readonly name: string }

/** A client at one of the broker's addresses. Each listener trusts an authority of its own. */
interface Caller {
  readonly address: string
  readonly from: string
  readonly certificateFor: string | null
}

const serverIdentity = new CertificateAuthority().issue()
const certificates = new Map(names.map((name) => [name, new CertificateAuthority().issue()]))
const isWildcard = (host: string): boolean => ['', '0.0.0.0', '::'].includes(host)
const isBoundTo = (host: string, address: string): boolean => isWildcard(host) || host === address
const usesTls = ({ protocol }: Generated): boolean => protocol.endsWith('SSL')
const usesSasl = ({ protocol }: Generated): boolean => protocol.startsWith('SASL')

/** The model of Kafka: who a caller can be on a listener. */
function kafkaPrincipals(one: Generated, { address, from, certificateFor }: Caller): string[] {
  if (!isBoundTo(one.host, address) || from === blockedAddress) return []
  const needsCertificate = usesTls(one) && one.requiresCertificate
  if (needsCertificate && certificateFor !== one.name) return []
  if (!usesSasl(one)) return [needsCertificate ? 'certificate' : 'anonymous']
  return [one.usersFrom === 'setting' || one.usersFrom === 'own section' ? one.name : 'shared']
}

function propertiesOf(listeners: readonly Generated[], directory: string): Record<string, string> {
  const moduleOf = (user: string) => `${plainModule} required user_${user}="secret";`
  const sections = listeners
    .filter(({ usersFrom }) => usersFrom === 'own section')
    .map(({ name }) => `${name}.KafkaServer { ${moduleOf(name)} };`)
  const saved = (name: string, content: string): string => {
    writeFileSync(join(directory, name), content)
    return join(directory, name)
  }
  const properties: Record<string, string> = {
    listeners: listeners.map(({ name, host }) => `${name}://${host}:0`).join(),
    'listener.security.protocol.map': listeners.map(({ name, protocol }) => `${name}:${protocol}`).join(),
    'sasl.enabled.mechanisms': 'PLAIN',
    'java.security.auth.login.config': saved(
      'jaas',
      `KafkaServer { ${moduleOf('shared')} };${sections.join('')}`,
    ),
    'ssl.keystore.location': saved('broker.pem', serverIdentity.key + serverIdentity.cert),
    'max.connections.per.ip.overrides': `${blockedAddress}:0`,
    'connection.failed.authentication.delay.ms': '0',
    'lograft.disk.free.bytes.min': '0',
  }
  for (const one of listeners) {
    const prefix = `listener.name.${one.name}`
    if (one.usersFrom === 'setting') properties[`${prefix}.plain.sasl.jaas.config`] = moduleOf(one.name)
    if (one.usersFrom === 'setting without a mechanism')
      properties[`${prefix}.sasl.jaas.config`] = moduleOf('stray')
    if (!usesTls(one) || !one.requiresCertificate) continue
    properties[`${prefix}.ssl.client.auth`] = 'required'
    properties[`${prefix}.ssl.truststore.location`] = saved(one.name, certificates.get(one.name)?.ca ?? '')
  }
  return properties
}

async function start({ source, isAdvertisedByVariable, httpTls }: Configuration, listeners: Generated[]) {
  const directory = temporaryDirectory()
  const properties = { ...propertiesOf(listeners, directory), 'lograft.http.tls': httpTls }
  const entries = Object.entries(properties)
  const config = join(directory, 'server.properties')
  writeFileSync(config, entries.map((entry) => entry.join('=')).join('\n'))
  const variables = entries.map(([name, text]) => [`KAFKA_${name.toUpperCase().replaceAll('.', '_')}`, text])
  const advertised = listeners.map(({ name }) => `${name}://broker.test:0`).join()
  const files = new (class extends ContainerFiles {
    override exists = (path: string) => source === 'mounted file' && path.startsWith('/mnt/shared/config/')
    override read = () => super.read(config)
  })()
  const options = brokerOptions(
    { dataDir: join(directory, 'data'), httpPort: 0, ...(source.startsWith('--config') && { config }) },
    {
      ...(source !== '--config' && imageEnvironment),
      ...(source === 'variables' && Object.fromEntries(variables)),
      ...(isAdvertisedByVariable && { KAFKA_ADVERTISED_LISTENERS: advertised }),
    },
    files,
  )
  const world = nodeWorld()
  const bound: { host: string; port: number }[] = []
  const net: Net = {
    connect: (to) => world.net.connect(to),
    async listen(at, ...rest) {
      const open = await world.net.listen(at, ...rest)
      bound.push({ host: at.host, port: open.port })
      return open
    },
  }
  const broker = await startBroker({ ...options, world: { ...world, net }, onEvent: () => {} })
  return { broker, bound, httpHost: options.host }
}

function connectionOf({ from, certificateFor }: Caller) {
  const identity: Identity | undefined = certificates.get(certificateFor ?? '')
  return { localAddress: from, rejectUnauthorized: false, key: identity?.key, cert: identity?.cert }
}

async function logsIn(one: Generated, port: number, caller: Caller, user: string): Promise<boolean> {
  const options = { ...connectionOf(caller), host: caller.address, port }
  const socket = usesTls(one) ? connectTls(options) : connectPlain(options)
  socket.write(frameOf(SaslHandshake, 1, { mechanism: 'PLAIN' }))
  socket.write(frameOf(SaslAuthenticate, 0, { authBytes: Buffer.from(`\0${user}\0secret`) }))
  let received = Buffer.alloc(0)
  try {
    for await (const chunk of socket) {
      received = Buffer.concat([received, chunk as Buffer])
      const errorCodeAt = 4 + received.readInt32BE(0) + 8
      if (received.length >= errorCodeAt + 2) return received.readInt16BE(errorCodeAt) === 0
    }
  } catch {
    // The broker has reset the connection.
  }
  return false
}

async function httpPrincipals(url: URL, caller: Caller, candidates: readonly string[]): Promise<string[]> {
  const principals: string[] = []
  for (const user of [null, ...candidates]) {
    const { status, body } = await send(
      `${url.protocol}//${caller.address}:${url.port}`,
      'GET',
      '/api/session',
      {
        ...connectionOf(caller),
        headers: user === null ? {} : basic(user, 'secret'),
      },
    )
    const { method, principal } = body as { method: string; principal: string }
    if (status === 200) principals.push(method === 'password' ? principal.slice('User:'.length) : method)
  }
  return principals
}

t.setTimeout(600_000)
const skip = process.platform !== 'linux' && 'platform: only Linux has all loopback addresses'

t.test(
  'no address or user is reachable that Kafka would not expose',
  { skip, timeout: 600_000 },
  async (t) => {
    const seen = new Set<string>()
    const property = fc.property(configuration, async (generated) => {
      const listeners = generated.listeners.map((one, at) => ({ ...one, name: names[at] ?? '' }))
      const { broker, bound, httpHost } = await start(generated, listeners)
      const holders = listeners
        .filter((one) => usesTls(one) && one.requiresCertificate)
        .map(({ name }) => name)
      const callers = addresses.flatMap((address): Caller[] => [
        ...[null, ...holders].map((certificateFor) => ({ address, from: '127.0.0.1', certificateFor })),
        { address, from: blockedAddress, certificateFor: holders[0] ?? null },
      ])
      const fail = (what: string, caller: object): never => {
        throw new Error(`${what}: ${JSON.stringify(caller)}`)
      }
      try {
        for (const [at, one] of listeners.entries()) {
          const { host = '', port = 0 } = bound[at] ?? {}
          for (const caller of callers) {
            if (isBoundTo(host, caller.address) !== isBoundTo(one.host, caller.address))
              fail(`${one.name} listens on '${host}'`, caller)
            if (!isBoundTo(host, caller.address) || !usesSasl(one)) continue
            const candidates = [one.name, 'shared', 'stray']
            const admitted = await Promise.all(candidates.map((user) => logsIn(one, port, caller, user)))
            const actual = candidates.filter((_, index) => admitted[index]).join()
            if (actual !== kafkaPrincipals(one, caller).join()) fail(`${one.name} admits '${actual}'`, caller)
          }
        }
        for (const caller of callers.filter(({ address }) => isBoundTo(httpHost, address))) {
          if (!listeners.some(({ host }) => isBoundTo(host, caller.address))) fail('HTTP listens', caller)
          const allowed = listeners.flatMap((one) => kafkaPrincipals(one, caller))
          for (const principal of await httpPrincipals(
            new URL(broker.http ?? ''),
            caller,
            users.slice(0, listeners.length + 2),
          )) {
            if (!allowed.includes(principal)) fail(`HTTP admits ${principal}`, caller)
            seen.add(users.includes(principal) ? 'password' : principal)
          }
        }
      } finally {
        await broker.stop()
      }
    })
    const isLong = process.env.LOGRAFT_LONG_RUN !== undefined
    // These cases include every kind of caller, which a small sample of another seed may not.
    await fc.assert(property, { numRuns: 25, seed: 50 })
    await fc.assert(property, { numRuns: isLong ? 400 : 10 })
    t.strictSame(
      [...seen].sort(),
      ['anonymous', 'certificate', 'password'],
      'HTTP has served every kind of caller',
    )
  },
)
