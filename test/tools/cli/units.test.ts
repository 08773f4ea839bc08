// @slow starts the executable many times
/** Ages, counts from the end, and configs with units. */

import t from 'tap'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor, valuesOf } from '../../testkit/embedded/fixture.ts'
import { commandsFor } from './executable.ts'

const cluster = await clusterFor(t, {
  settings: { 'log.cleaner.backoff.ms': 50, 'log.retention.check.interval.ms': 50 },
  topics: [{ name: 'orders', partitions: 3 }, { name: 'ledger' }],
})
const { run, runWithInput, json } = commandsFor(cluster.bootstrap.join())
const read = async (line: string) =>
  (await run('consume', '--exit-at-end', ...line.split(' '))).stdout.split('\n').sort().join('')

const lines = ['a', 'b', 'c', 'd'].map((value, at) =>
  JSON.stringify({ value, partition: at === 0 ? 1 : 0, timestamp: Date.now() - (3.5 - at) * 3_600_000 }),
)
await runWithInput(lines.join('\n'), 'produce', 'orders', '--input', 'json')

t.test('--from -N reads the last records of each partition', async (t) => {
  t.equal(await read('orders --from -2'), 'acd')
  t.equal(await read('orders --from -1 --partition 0'), 'd')
  t.equal(await read('orders --from -500'), 'abcd')
  await t.rejects(read('orders --from -1 --group g'), /exit 2: .*cannot be used with --group/)
  await t.rejects(run('group', 'reset-offsets', 'g', '--to', '-1'), /exit 2/)
})

t.test('--from -N counts records, not offsets', async (t) => {
  const producer = clientFor(t, cluster).producer({ transactionalId: 'ledger' })
  const commit = (value: string) =>
    producer.transaction(async (transaction) => {
      await transaction.send({ topic: 'ledger', value })
      if (value >= 'x') throw new Error('aborted')
    })
  for (const value of 'abc') await commit(value)
  for (const value of 'xyz') await t.rejects(commit(value), /aborted/)
  t.equal(await read('ledger --from -2 --isolation read_uncommitted'), 'yz')
  t.equal(await read('ledger --from -2'), 'bc')
})

t.test('--from -N reaches back over the gaps of compaction', async (t) => {
  await run(
    'topic',
    'create',
    'keyed',
    '--config',
    'cleanup.policy=compact',
    '--config',
    'max.compaction.lag.ms=1ms',
  )
  await runWithInput(`a:a\nb:b\n${'c:c\n'.repeat(100)}`, 'produce', 'keyed', '--key-separator', ':')
  await until('the topic is compacted', async () => (await valuesOf(cluster, 'keyed')).length === 3)
  t.equal(await read('keyed --from -2'), 'bc')
})

t.test('an age is a position', async (t) => {
  t.equal(await read('orders --from 1h'), 'd')
  t.equal(await read('orders --from -1h59m'), 'cd')
  t.equal(await read('orders --from 9999w'), 'abcd')
  t.match(
    await json('group', 'reset-offsets', 'g', '--topic', 'orders', '--to', '1h'),
    whole([{ to: 2 }, { to: 1 }, { to: 0 }]),
  )
})

t.test('configs have units', async (t) => {
  await run('topic', 'create', 'kept', '--config', 'retention.ms=7d')
  await run('topic', 'alter', 'kept', '--config', 'retention.bytes=10GiB')
  await t.rejects(
    run('topic', 'alter', 'kept', '--config', 'retention.ms=1M'),
    /exit 1: .*INVALID_CONFIG.*retention.ms.*'1M'.*units: ms, s/,
  )
  await t.rejects(run('topic', 'create', 'u', '--config', 'retention.bytes=1G'), /'1G'.*units: B, kB/)
  t.hasStrict(
    await json('topic', 'describe', 'kept'),
    whole([{ configs: { 'retention.ms': '604800000', 'retention.bytes': '10737418240' } }]),
  )
  t.hasStrict(
    await json('group', 'config', 'q', '--config', 'share.record.lock.duration.ms=45s'),
    whole([{ configs: { 'share.record.lock.duration.ms': '45000' } }]),
  )
})
