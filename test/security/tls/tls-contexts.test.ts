/** Reloading and expiry, on a manual clock. */
import { rmSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { NodeDisk } from '../../../src/io/node-disk.ts'
import { reloadIntervalMs, TlsContexts } from '../../../src/security/tls/tls-contexts.ts'
import { ManualClock } from '../../server/world.ts'
import { CertificateAuthority, type CertificateOptions } from '../../support/certificates.ts'
import { type SettingValues, settingsOf } from '../../support/settings.ts'
import { whole } from '../../support/whole.ts'
import { Events, temporaryDirectory } from './fixture.ts'

const dayMs = 86_400_000

async function open(t: Test, days: [from: number, to: number] = [-1, 365], values: SettingValues = {}) {
  const clock = new ManualClock()
  const period = (from: number, to: number) => ({
    notBefore: new Date(clock.now() + from * dayMs),
    notAfter: new Date(clock.now() + to * dayMs),
  })
  const ca = new CertificateAuthority({ subject: 'CN=root', ...period(-1000, 1000) })
  const directory = temporaryDirectory()
  const renew = (options: CertificateOptions) =>
    ca.issue({ ...period(-1, 365), ...options }).save(directory, 'broker')
  const files = renew({ subject: 'CN=first', ...period(...days) })
  const events = new Events()
  const settings = settingsOf({
    'ssl.keystore.location': files.keyAndCert,
    'ssl.truststore.location': files.ca,
    ...values,
  })
  const contexts = new TlsContexts(settings, { clock, disk: new NodeDisk() }, events.add)
  t.teardown(() => contexts.close())
  const context = await contexts.open('SSL')
  return {
    clock,
    period,
    renew,
    files,
    events,
    contexts,
    context,
    poll: () => clock.advance(reloadIntervalMs),
  }
}

t.test('a changed file is used, and a bad one keeps the previous context and warns once', async (t) => {
  const { context, renew, files, events, poll } = await open(t)
  let reloads = 0
  context.onReload = () => reloads++
  await poll()
  t.strictSame(events.all, [])
  const first = context.secureContext
  for (const damage of [
    () => writeFileSync(files.keyAndCert, '-----BEGIN '),
    () => rmSync(files.keyAndCert),
  ]) {
    damage()
    await poll()
    await poll()
  }
  t.match(events.named('tls.reload.failed'), whole([/keeps its previous certificates.*has no end/, /ENOENT/]))
  t.equal(events.all.length, 2)
  t.equal(context.secureContext, first)
  renew({ subject: 'CN=second' })
  await poll()
  t.strictSame([context.subject, reloads], ['CN=second', 1])
  t.match(events.named('tls.reloaded'), whole([/CN=second, valid until/]))
})

t.test('a new certificate is used only while it is valid', async (t) => {
  const { context, renew, period, events, poll } = await open(t)
  renew({ subject: 'CN=expired', ...period(-2, -1) })
  await poll()
  renew({ subject: 'CN=early', ...period((1.5 * reloadIntervalMs) / dayMs, 365) })
  await poll()
  t.equal(context.subject, 'CN=first')
  t.match(
    events.named('tls.reload.failed'),
    whole([/CN=expired is valid only from/, /CN=early is valid only from/]),
  )
  await poll()
  t.equal(context.subject, 'CN=early')
})

t.test('ssl.allow.dn.changes=false also applies to a file that is replaced', async (t) => {
  const { context, renew, events, poll } = await open(t, undefined, { 'ssl.allow.dn.changes': 'false' })
  renew({ subject: 'CN=second' })
  await poll()
  t.equal(context.subject, 'CN=first')
  t.match(events.named('tls.reload.failed'), whole([/'ssl.allow.dn.changes' is false/]))
  renew({ subject: 'CN=first' })
  await poll()
  t.equal(events.named('tls.reloaded').length, 1)
})

t.test('expiry is measured, announced and reported', async (t) => {
  const { contexts, clock, events, poll } = await open(t, [-100, (2.5 * reloadIntervalMs) / dayMs])
  t.match(
    contexts.expiries,
    whole([
      { listener: 'SSL', store: 'keystore', subject: 'CN=first' },
      { listener: 'SSL', store: 'truststore', subject: 'CN=root' },
    ]),
  )
  t.ok(Math.abs((contexts.expiries[0]?.expiresMs ?? 0) - clock.now() - 2.5 * reloadIntervalMs) <= 1000)
  for (let polls = 0; polls < 5; polls++) await poll()
  t.strictSame(
    events.all.map(({ level, event }) => `${level} ${event}`),
    ['warn tls.certificate.expiring', 'error tls.certificate.expired'],
  )
})
