// @slow
/** How DescribeRetention and the HTTP routes show both tiers. */
import t from 'tap'
import { forecastOf } from '../../../client/internal.ts'
import type { RemoteRange } from '../../../src/log/state/manifest.ts'
import { copyKey, encodeCopy } from '../../../src/remote/manifest-copy.ts'
import { buildIndexObject } from '../../../src/remote/object-format.ts'
import type { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { run, send, values } from '../../tools/backup/site.ts'
import { newStore, retentionOf, tiered, withStore } from '../../tools/tiered-site.ts'

/**
 * Fakes a large topic in the object store by writing only its indexes. They describe 100,000 objects of records, one
 * per minute, each with 10 offsets and 1,000 bytes.
 */
function plantLarge(store: SimObjectStore): void {
  const name = { clusterId: 'old', topicId: '00000000-0000-4000-8000-000000000001', index: 0 }
  const fixed = {
    kind: 'records',
    key: 'old/records',
    bytes: 1000,
    objectBytes: 1100,
    maxTimestamp: 1,
  } as const
  const nowMs = Date.now()
  let entries: RemoteRange[] = []
  for (let n = 0; n < 100_000; n++)
    entries.push({
      ...fixed,
      baseOffset: 10 * n,
      endOffset: 10 * n + 10,
      lastAppendMs: nowMs - (100_000 - n) * 60_000,
    })
  for (const depth of [1, 2]) {
    const listed = entries
    entries = Array.from({ length: listed.length / 20 }, (_, n) => {
      const { content, range } = buildIndexObject(listed.slice(20 * n, 20 * n + 20))
      const key = `old/${depth}-${n}.index`
      store.objects.set(key, Buffer.concat(content))
      return { ...range, key, depth }
    })
  }
  const manifest = { start: 0, entries, epochs: [{ epoch: 1, offset: 0 }] }
  const content = encodeCopy({ ...name, topicName: 'large', partitions: 1, configs: tiered, manifest })
  store.objects.set(copyKey(name, { epoch: 1, revision: 1, start: 0, sequence: 0 }, content), content)
}

t.test('each offset has one row with its tier, and an outage holds back eviction', async (t) => {
  const store = newStore()
  const configs = { ...tiered, 'local.retention.bytes': '1000' }
  const site = await run(t, withStore(store, { http: true, topics: [{ name: 'orders', configs }, 'plain'] }))
  const rows = async () =>
    (await retentionOf(site, 'orders')).segments.map(
      ({ baseOffset, endOffset, tier }) => `${baseOffset}-${endOffset} ${tier}`,
    )
  await send(site, 'orders', values('a', 11))
  const expected = ['0-3 remote', '3-6 remote', '6-9 both', '9-11 local']
  await until('the rows have settled', async () => (await rows()).join() === expected.join())
  const { tiers, segments } = await retentionOf(site, 'orders')
  t.match(tiers, { localStart: 6, uploadedEnd: 9 })
  t.match(segments[2]?.eviction, { rule: null, expiresInMs: null, bytesLeft: Number })

  const get = async (path: string) => (await fetch(`${site.cluster.brokers[0]?.http}/api/${path}`)).json()
  const { remoteBytes, localBytes: bytes } = tiers ?? {}
  t.match(await get('topics/orders'), whole({ partitions: [{ logStart: 0, bytes, remoteBytes }] }))
  t.match(await get('stats/topics?name=orders'), whole({ items: [{ records: 11, bytes, remoteBytes }] }))
  t.match(
    await get('topics/orders/retention'),
    whole([
      {
        tiers,
        segments: [
          { tier: 'remote' },
          { tier: 'remote' },
          { tier: 'both', eviction: Object },
          { tier: 'local' },
        ],
      },
    ]),
  )
  const plain = [
    await retentionOf(site, 'plain'),
    await get('topics/plain'),
    await get('topics/plain/timeline'),
  ]
  t.notMatch(JSON.stringify(plain), /tier|eviction|remote/, 'a topic without tiering has no new fields')

  store.faults.state = 'down'
  await send(site, 'orders', values('b', 8))
  const held = (await retentionOf(site, 'orders')).segments.find(({ baseOffset }) => baseOffset === 9)
  t.match(held, { tier: 'local', eviction: { rule: 'local.retention.bytes', heldBy: 'upload' } })
})

t.test('100,000 objects make a few rows, and a preview is exact to one object', async (t) => {
  const store = newStore()
  plantLarge(store)
  const site = await run(t, withStore(store, { http: true }))
  await site.client.admin().restoreTopic('large')
  const { segments, tiers } = await retentionOf(site, 'large')
  t.ok(segments.length <= 20, `${segments.length} rows`)
  t.ok(
    segments.every(({ baseOffset }, at) => baseOffset === (segments[at - 1]?.endOffset ?? 0)),
    'without gaps',
  )
  t.strictSame([segments.at(-1)?.endOffset, segments.reduce((sum, { bytes }) => sum + bytes, 0)], [1e6, 1e8])
  t.match(tiers, { remoteBytes: 1e8, localStart: 1e6 })

  const url = `${site.cluster.brokers[0]?.http}/api/topics/large/timeline?set=retention.bytes=12345000`
  const preview = await (await fetch(url)).text()
  t.match(
    JSON.parse(preview),
    whole({ partitions: [{ deletion: { logStart: 876_550, bytes: 87_655_000 } }] }),
  )
  t.ok(preview.length < 10_000)
  store.faults.state = 'down'
  t.match(
    await (await fetch(url)).json(),
    whole({ partitions: [{ deletion: { logStart: 876_000 } }] }),
    'coarser in an outage',
  )
})

t.test('what a preview expects within an hour is exact to one object, and is then deleted', async (t) => {
  const store = newStore()
  plantLarge(store)
  const site = await run(t, withStore(store))
  const admin = site.client.admin()
  await admin.restoreTopic('large')
  // Each index in the object store lists 20 objects of records. With this retention, the objects that expire within the
  // next hour span several indexes.
  const settings = { 'retention.ms': '50010.99min' }
  const [described] = await admin.describeRetention([{ topic: 'large', partition: 0 }], { settings })
  const { now, soon } = forecastOf(described!)
  t.match({ now, soon }, { now: { logStart: 499_900 }, soon: { records: 600, bytes: 60_000 } })
  await admin.alterConfigs({ type: 'topic', name: 'large' }, settings)
  await site.cluster.clock.advance(soon.inMs)
  await until(
    'those records are deleted',
    async () => (await retentionOf(site, 'large')).logStart === soon.logStart,
  )
})
