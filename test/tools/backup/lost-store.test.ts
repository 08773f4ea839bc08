// @slow starts four brokers
/** A backup with no options outlives the cluster and its object store. */
import { rmSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { newDirectory } from '../../support/directory.ts'
import { ProcessCluster, startProcessCluster } from '../../support/process-cluster.ts'
import { until } from '../../support/until.ts'
import { commandsFor, lograft } from '../cli/executable.ts'
import { tiered } from '../tiered-site.ts'
import { logger, values } from './site.ts'

t.test('the restore of a tiered topic has every record', async (t) => {
  const [store, backups] = [newDirectory(t), newDirectory(t)]
  const settings = {
    'remote.log.storage.system.enable': true,
    'lograft.remote.url': pathToFileURL(store).href,
    'remote.log.manager.task.interval.ms': 100,
  }
  const original = await startProcessCluster({ count: 3, settings, readyWithinMs: 90_000 }, t)
  const client = new Client({ bootstrap: original.bootstrap, logger })
  t.teardown(() => client.close({ timeoutMs: 0 }))
  const [admin, producer] = [client.admin(), client.producer({ compression: 'none' })]
  await admin.createTopics([{ name: 'orders', partitions: 1, configs: tiered }])
  const sent: string[] = []
  for (const round of ['a', 'b']) {
    for (const value of values(round, 15)) {
      await producer.send({ topic: 'orders', value })
      sent.push(`${sent.length} ${value}\n`)
    }
    await until('most records are only in the store', async () => {
      const [described] = await admin.describeRetention([{ topic: 'orders', partition: 0 }])
      return described?.segments.filter(({ tier }) => tier !== 'remote').length === 1
    })
    await commandsFor(original.bootstrap).run('backup', 'create', backups)
  }
  await client.close()
  await original.close()
  rmSync(store, { recursive: true })

  const dataDir = newDirectory(t)
  t.match(await lograft(['backup', 'verify', backups]), { code: 0, stdout: /: intact\n$/ })
  t.match(await lograft(['backup', 'restore', backups, '--data-dir', dataDir]), { code: 0 })
  const restored = await new ProcessCluster({ count: 0, readyWithinMs: 90_000 }).launch(t)
  restored.add(1, { dataDir })
  await restored.start(1)
  const read = await commandsFor(restored.bootstrap).run(
    'consume',
    'orders',
    '--exit-at-end',
    '--format',
    '%o %v\\n',
  )
  t.equal(read.stdout, sent.join(''))
})
