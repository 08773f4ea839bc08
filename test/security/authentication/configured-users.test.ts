// @slow
/** The SCRAM users of whole clusters: the first ones, their replication, and the way back in. */
import { pbkdf2Sync } from 'node:crypto'
import t, { type Test } from 'tap'
import { NodeNet } from '../../../src/io/node-net.ts'
import { parseScramUsers } from '../../../src/security/authentication/configured-users.ts'
import { createClient } from '../../client/create-client.ts'
import { Client } from '../../server/fixture.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { whole } from '../../support/whole.ts'
import { authenticate, logIn, scramFinal } from './fixture.ts'

const mechanism = 'SCRAM-SHA-256'
const settings = {
  listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': mechanism,
  'connection.failed.authentication.delay.ms': 0,
  'lograft.scram.initial.users': `${mechanism}=[name=admin,password=first],${mechanism}=[name=temp,password=first]`,
}

const addressOf = (brokers: RealTimeCluster, id: number): string =>
  brokers.running.get(id)?.listeners[0]?.bootstrap ?? ''

function adminOf(t: Test, brokers: RealTimeCluster, password: string) {
  return createClient(t, addressOf(brokers, 1), { sasl: { mechanism, username: 'admin', password } }).admin()
}

async function attempt(brokers: RealTimeCluster, id: number, user: string, password: string) {
  const port = Number(addressOf(brokers, id).split(':')[1])
  const client = new Client(await new NodeNet().connect({ host: '127.0.0.1', port, timeoutMs: 30_000 }))
  const { reply } = await logIn(client, mechanism, `n,,n=${user},r=abc`)
  const { outcome } = await authenticate(client, scramFinal('sha256', password, `n=${user},r=abc`, reply))
  client.end()
  return { isAccepted: outcome === 'NONE', salt: reply.split(',')[1] }
}

const accepts = async (
  brokers: RealTimeCluster,
  id: number,
  user: string,
  password: string,
): Promise<boolean> => (await attempt(brokers, id, user, password)).isAccepted

t.test("the notation is that of Kafka's --add-scram", async (t) => {
  const salted = pbkdf2Sync('x', 'salt', 8192, 32, 'sha256')
  const text = `SCRAM-SHA-512=[name=a,password="p,]= w"], ${mechanism}=[name=b, iterations=8192,salt="c2FsdA==",saltedpassword=${salted.toString('base64')}]`
  t.same(parseScramUsers('s', text), [
    { user: 'a', mechanism: 'SCRAM-SHA-512', iterations: 4096, salt: null, password: 'p,]= w' },
    { user: 'b', mechanism, iterations: 8192, salt: Buffer.from('salt'), password: salted },
  ])
  const invalid = {
    SECRET: /write SCRAM-SHA-256=/,
    'SCRAM-SHA-1=[name=a,password=SECRET]': /write SCRAM/,
    [`${mechanism}=[name=a,password=SECRET`]: /write SCRAM/,
    [`${mechanism}=[name=a,password=x,SECRET]`]: /double quotes/,
    [`${mechanism}=[name=a,password=x]SECRET]`]: /number 2/,
    [`${mechanism}=[name=a,password=x,SECRET=y]`]: /fields must be among/,
    [`${mechanism}=[password=SECRET]`]: /no name/,
    [`${mechanism}=[name=a,password=]`]: /either a password/,
    [`${mechanism}=[name=a,password=SECRET,iterations=10]`]: /from 4096 to 16384/,
    [`${mechanism}=[name=a,saltedpassword=SECRET]`]: /32 bytes and needs its salt/,
  }
  for (const [entry, message] of Object.entries(invalid)) {
    t.throws(() => parseScramUsers('s', entry), { code: 'INVALID_CONFIG', message }, entry)
    t.throws(() => parseScramUsers('s', entry), { message: /^(?!.*SECRET)/ })
  }
})

t.test(
  'the first users are created once, and later changes survive restarts and reach new brokers',
  async (t) => {
    // Frequent images trim the log, so the broker that joins last is sent one.
    const brokers = await RealTimeCluster.start(t, 3, { settings: { ...settings, imageChangesMax: 2 } })
    t.equal(brokers.events.filter(({ event }) => event === 'scram.initialized').length, 1)
    for (const id of [1, 2, 3]) t.ok(await accepts(brokers, id, 'temp', 'first'))
    const { salt: decoy } = await attempt(brokers, 2, 'nobody', 'x')
    const admin = adminOf(t, brokers, 'first')
    await admin.deleteScramCredential({ user: 'temp', mechanism })
    await admin.setScramCredential({ user: 'admin', mechanism, password: 'second' })
    for (const id of [1, 2, 3]) await brokers.until(() => accepts(brokers, id, 'admin', 'second'))
    await brokers.stop()
    await Promise.all([1, 2, 3, 4].map((id) => brokers.start(id)))
    for (const id of [1, 4]) {
      t.ok(await accepts(brokers, id, 'admin', 'second'))
      t.notOk(await accepts(brokers, id, 'admin', 'first'))
      t.notOk(await accepts(brokers, id, 'temp', 'first'))
      t.equal((await attempt(brokers, id, 'nobody', 'x')).salt, decoy)
    }
  },
)

t.test('an operator who has deleted all users gets back in by a reset', async (t) => {
  const brokers = await RealTimeCluster.start(t, 1, { settings, controllers: 1 })
  const admin = adminOf(t, brokers, 'first')
  for (const user of ['temp', 'admin']) await admin.deleteScramCredential({ user, mechanism })
  await brokers.stop(1)
  await brokers.start(1)
  t.notOk(await accepts(brokers, 1, 'admin', 'first'))
  t.match(brokers.eventsOf(1, 'scram.no.users'), whole([{ message: /lograft.scram.reset.users/ }]))
  await brokers.stop(1)
  await brokers.start(1, {
    set: { 'lograft.scram.reset.users': `${mechanism}=[name=admin,password=rescue]` },
  })
  t.ok(await accepts(brokers, 1, 'admin', 'rescue'))
  t.match(brokers.eventsOf(1, 'scram.reset'), whole([{ level: 'warn', message: /"admin".*remove/ }]))
})
