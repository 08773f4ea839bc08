// @needs linux
// @isolated replaces dns.lookup
import dns from 'node:dns'
import { once } from 'node:events'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { Settings } from '../../src/config/settings.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import { startBroker } from '../../src/main.ts'
import { newDirectory } from '../support/directory.ts'
import { whole } from '../support/whole.ts'

const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
)
const skip = !hasIpv6 && 'platform: no IPv6'

// Resolve localhost to ::1, as macOS and Windows do.
const { lookup } = dns
Reflect.set(dns, 'lookup', (host: string, ...rest: unknown[]): unknown =>
  Reflect.apply(lookup, dns, [host === 'localhost' ? '::1' : host, ...rest]),
)

t.test(
  'Kafka and HTTP on localhost are served on both addresses, until the broker stops',
  { skip },
  async (t) => {
    const broker = await startBroker({
      dataDir: newDirectory(t),
      host: 'localhost',
      port: 0,
      http: { port: 0 },
      nodeId: 1,
      advertised: null,
      settings: new Settings(),
      onEvent: () => {},
    })
    const ports = [broker.bootstrap, broker.http].map((address) => Number(address?.split(':').at(-1)))
    for (const host of ['127.0.0.1', '[::1]']) {
      await using client = new Client({ bootstrap: `${host}:${ports[0]}` })
      t.strictSame(await client.admin().listTopics(), [])
      t.strictSame(await (await fetch(`http://${host}:${ports[1]}/subjects`)).json(), [])
    }
    await broker.stop()
    for (const host of ['127.0.0.1', '::1'])
      for (const port of ports)
        await t.rejects(once(connect({ host, port }), 'connect'), { code: 'ECONNREFUSED' })
  },
)

t.test('a port that is taken on ::1 is an error, and 127.0.0.1 stays free', { skip }, async (t) => {
  const net = new NodeNet()
  const taken = await net.listen({ host: '::1', port: 0 }, () => {})
  const listen = () => net.listen({ host: 'localhost', port: taken.port }, () => {})
  await t.rejects(listen(), /EADDRINUSE/)
  await taken.close()
  await t.resolves(listen().then((port) => port.close()))
})

t.test('a port that is taken on 127.0.0.1 is served on ::1, with a warning', { skip }, async (t) => {
  const net = new NodeNet()
  const taken = await net.listen({ host: '127.0.0.1', port: 0 }, () => {})
  const warned = once(process, 'warning')
  const served = await net.listen({ host: 'localhost', port: taken.port }, (accepted) => accepted.destroy())
  t.match(await warned, whole([{ message: /is taken on 127.0.0.1/ }]))
  await t.resolves(once(connect({ host: '::1', port: taken.port }).resume(), 'close'))
  await Promise.all([taken.close(), served.close()])
})
