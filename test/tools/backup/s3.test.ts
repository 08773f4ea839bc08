// @needs stores
// @slow starts an S3 server and a broker
// @release
/** The commands find the bucket by what the backup has recorded. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { newDirectory } from '../../support/directory.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { s3ServersSkip, startGarage } from '../../support/s3-servers.ts'
import { until } from '../../support/until.ts'
import { lograft } from '../cli/executable.ts'
import { tiered } from '../tiered-site.ts'
import { logger, values } from './site.ts'

t.test(
  'a backup says how long it is valid, and is checked against its bucket',
  { skip: s3ServersSkip },
  async (t) => {
    const { bucket, endpoint, env } = await startGarage(t)
    const settings = {
      'remote.log.storage.system.enable': true,
      'lograft.remote.url': `s3://${bucket}/production`,
      'lograft.remote.endpoint': endpoint,
      'lograft.remote.delete.delay.ms': 86_400_000,
      'remote.log.manager.task.interval.ms': 100,
      'lograft.disk.free.bytes.min': 0,
    }
    const { bootstrap } = await startProcessCluster({ count: 1, env, settings, readyWithinMs: 90_000 }, t)
    await using client = new Client({ bootstrap, logger })
    const [admin, producer] = [client.admin(), client.producer()]
    await admin.createTopics([{ name: 'orders', partitions: 1, configs: tiered }])
    for (const value of values('a', 4)) await producer.send({ topic: 'orders', value })
    await until(
      'a segment is uploaded',
      async () =>
        (await admin.describeRetention([{ topic: 'orders', partition: 0 }]))[0]?.tiers?.uploadedEnd === 3,
    )
    const path = newDirectory(t)
    const backup = (command: string, ...flags: string[]) =>
      lograft(['backup', command, path, ...flags], { env })
    t.match(await backup('create', '--no-include-remote', '--bootstrap', bootstrap), {
      code: 0,
      stdout: /valid at least until 2/,
    })
    t.match(await backup('verify'), { code: 0, stdout: /The store has them/ })
    for (const url of [`s3://${bucket}/empty`, 's3://deleted-bucket/production']) {
      const restored = await backup('restore', '--data-dir', newDirectory(t), '--remote-url', url)
      t.match(restored, { code: 1, stderr: /is missing, with offsets 0 to 2 of orders-0/ }, url)
    }
    const refused = await lograft(['backup', 'verify', path], {
      env: { ...env, AWS_SECRET_ACCESS_KEY: 'wrong' },
    })
    t.match(refused, { code: 0, stdout: /not verified/, stderr: /could not be checked/ })
  },
)
