import t from 'tap'
import type { GatewayClient } from '../../src/gateway/gateway-client.ts'
import { CallerClients, callerClientsMax, clientIdleMs } from '../../src/http/caller-clients.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'

function start() {
  const clock = new VirtualClock()
  const closed: string[] = []
  const clients = new CallerClients(
    clock,
    ({ principal }) => ({ throttledMs: 0, close: async () => void closed.push(principal) }) as GatewayClient,
  )
  const lease = (principal: string, address = '10.0.0.1') =>
    clients.lease({ listener: 'HTTP', principal, address })
  return { clock, closed, clients, lease }
}

t.test('a client is shared only by requests with the same principal and address', async (t) => {
  const { lease } = start()
  const { client } = lease('User:alice')
  t.equal(lease('User:alice').client, client)
  t.not(lease('User:bob').client, client)
  t.not(lease('User:alice', '10.0.0.2').client, client)
})

t.test('a client expires when idle, and never while it is in use', async (t) => {
  const { clock, closed, clients, lease } = start()
  lease('User:idle').release()
  lease('User:busy').release()
  lease('User:busy')
  lease('User:busy').release()
  await clock.advance(2 * clientIdleMs)
  t.strictSame(closed, ['User:idle'])
  await clients.close()
  t.strictSame(closed, ['User:idle', 'User:busy'])
  t.throws(() => lease('User:late'), { message: /shutting down/ })
})

t.test('at the limit, a new caller displaces an idle client or is refused', async (t) => {
  const { closed, lease } = start()
  const leases = Array.from({ length: callerClientsMax }, (_, at) => lease(`User:${at}`))
  t.throws(() => lease('User:new'), { message: /other users or addresses are in progress/ })
  t.doesNotThrow(() => lease('User:0'))
  leases[7]?.release()
  lease('User:new')
  t.strictSame(closed, ['User:7'])
})

t.test('a lease that is released twice does not close the client of a later request', async (t) => {
  const { clock, closed, lease } = start()
  const first = lease('User:alice')
  first.release()
  first.release()
  lease('User:alice')
  await clock.advance(2 * clientIdleMs)
  t.strictSame(closed, [])
})
