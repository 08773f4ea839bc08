// @slow runs the executable
import t from 'tap'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { run } from '../../backup/site.ts'
import { newStore, retentionOf, tiered, withStore } from '../../tiered-site.ts'
import { commandsFor } from '../executable.ts'

t.test('cluster status --check warns of failing uploads, and passes', async (t) => {
  const store = newStore()
  const site = await run(t, withStore(store))
  const cli = commandsFor(site.cluster.bootstrap.join())
  await site.client.admin().createTopics([{ name: 'orders', partitions: 2, configs: tiered }])
  store.faults.state = 'refusing'
  const producer = site.client.producer()
  for (const letter of 'abc')
    await producer.send({ topic: 'orders', partition: 0, value: letter.repeat(800) })
  await until('the upload fails', async () => (await retentionOf(site, 'orders')).isUploadFailing === true)
  t.match(await cli.run('cluster', 'status', '--check'), {
    code: 0,
    stdout: /WARNING: uploads to the object store fail for 1 partition: orders-0 \(for \d+ \w+\)/,
  })
  t.match(
    await cli.json('cluster', 'status'),
    whole([{ isHealthy: true, failingUploads: [{ topic: 'orders', partition: 0, failingMs: Number }] }]),
  )
})
