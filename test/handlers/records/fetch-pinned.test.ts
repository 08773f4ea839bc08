// @slow starts a cluster for each case
/** A response that has begun is completed although its records leave the broker's disk. */
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { TieredCluster } from '../../remote/upload/fixture.ts'
import { Client } from '../../server/fixture.ts'
import { hostOf, port } from '../../support/machine.ts'
import { fetchFrom, fetchVersion } from './backlog-fixture.ts'

const removals: Record<string, (tier: TieredCluster, leader: number) => Promise<void>> = {
  'local retention deletes its segments': (tier) => tier.alter({ 'local.retention.bytes': '1' }),
  'the replica moves away': ({ cluster }, leader) => cluster.reassign('orders', [(leader % 3) + 1]),
  'the replica moves away and back': async ({ cluster }, leader) => {
    await cluster.reassign('orders', [(leader % 3) + 1])
    await cluster.reassign('orders', [leader])
  },
}

const options = {
  replicas: 1,
  configs: { 'segment.bytes': '200000', 'local.retention.bytes': '-2' },
  settings: { 'lograft.tail.bytes.max': 0, fetchImmediateBytes: 0 },
}
const whole = fetchFrom([0], { partitionMaxBytes: 10_000_000 })
const request = { ...whole, topics: whole.topics.map((one) => ({ ...one, topic: 'orders' })) }

for (const [what, remove] of Object.entries(removals)) {
  t.test(`a response is completed although ${what}`, (t) =>
    TieredCluster.run(options, async (tier, cluster) => {
      await cluster.produce(
        'orders',
        Array.from({ length: 60 }, (_, at) => `${at}`.padEnd(25_000)),
      )
      const leader = tier.leaderId
      const { mount, dataDir, disk } = cluster.machine(leader)
      const frames = new Client(
        await cluster.net.at('reader').connect({ host: hostOf(leader), port, timeoutMs: 1000 }),
      )
      frames.ask(Fetch, fetchVersion, request)
      const expected = await frames.answer(Fetch, fetchVersion)
      frames.pause()
      frames.ask(Fetch, fetchVersion, request)
      await cluster.pass(100)
      const directory = `${dataDir}/${tier.directory}`
      const lastClosed = mount
        .list(directory)
        .filter((name) => name.endsWith('.log'))
        .sort()
        .at(-2)
      await remove(tier, leader)
      await cluster.until(() => mount.stat(`${directory}/${lastClosed}`) === null)
      await cluster.pass(2000)
      const { openFiles } = disk
      frames.resume()
      t.ok(isDeepStrictEqual(await frames.answer(Fetch, fetchVersion), expected))
      t.ok(disk.openFiles < openFiles, 'the deleted files were open until then')
      cluster.assertNoAlarm(t)
    }),
  )
}
