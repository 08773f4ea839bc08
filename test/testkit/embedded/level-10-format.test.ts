// @slow
/** What release 0.11 wrote opens without loss, including all that feature level 10 has added. */
import { readdirSync } from 'node:fs'
import { json } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { command } from '../../operations/dead-letters/command.ts'
import { unpack } from '../../support/release-data.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { type Running, start, values, withStore } from './stored-data.ts'
import { testStoredTables } from './stored-tables.ts'

const commit = '62003faf'

async function checkWhole(t: Test, client: Client): Promise<void> {
  t.strictSame(await values(client, 'profiles'), ['keyless', 'latest'])
  t.strictSame(await values(client, 'failures'), ['commit 1', 'commit 2'])
  t.strictSame(await values(client, 'usage'), ['1'], 'only the snapshot has the earlier records')
  t.match((await client.admin().jobCounts('mails')).topics, whole([{ ready: 1, delayed: 1 }]))
}

async function checkGroups(t: Test, client: Client): Promise<void> {
  await using totals = await client.snapshots.consumer({
    topics: ['usage'],
    groupId: 'totals',
    initial: () => ({ sum: 0 }),
    restore: async ({ content }) => (await json(content)) as { sum: number },
    save: (state) => JSON.stringify(state),
    stopAtEnd: true,
  })
  const sums: number[] = []
  for await (const { value, state } of totals) {
    state.sum += Number(value)
    sums.push(state.sum)
  }
  t.strictSame(sums, [16], 'a group continues from its state')

  await using survivor = client.consumer({
    groupId: 'survivor',
    topics: ['events'],
    from: 'end',
    stopAtEnd: true,
  })
  t.strictSame(
    (await Array.fromAsync(survivor)).map(({ value }) => `${value}`),
    ['after the deletion'],
    'a group that has outlasted its topic does not start anew',
  )
}

async function checkContinues(t: Test, { cluster, client }: Running): Promise<void> {
  await checkGroups(t, client)
  await client.admin().alterConfigs({ type: 'topic', name: 'profiles' }, { 'max.compaction.lag.ms': '1d' })
  await client.producer().send({ topic: 'profiles', key: 'ada', value: 'newer' })
  await cluster.clock.advance('3d')
  await until('compaction has run', async () => !(await values(client, 'profiles')).includes('latest'))
  t.strictSame(await values(client, 'profiles'), ['keyless', 'newer'])

  t.strictSame(await values(client, 'failures'), ['commit 1', 'commit 2'], 'the first dead letter is pending')
  t.strictSame(await command(client, {}, 'failures'), ['replayed'], 'the second was dismissed')
}

testStoredTables(t, commit, { checkWhole, checkContinues })

t.test(
  'a tiered broker that lost its power keeps its records, its waits and who chose a factor',
  async (t) => {
    const store = unpack(t, commit, 'store')
    const delay = 'lograft.remote.delete.delay.ms'
    const count = (pattern: RegExp) =>
      readdirSync(store, { recursive: true, encoding: 'utf8' }).filter((key) => pattern.test(key)).length
    await using running = await start(unpack(t, commit, 'tiered'), 1, {
      ...withStore(pathToFileURL(store).href),
      'remote.log.manager.task.interval.ms': 100,
      [delay]: '36500d',
    })
    const { client } = running
    t.strictSame(await values(client, 'unchosen'), ['acknowledged'])
    t.match(await client.admin().describeBalancer(), {
      shortTopics: whole([{ topic: 'unchosen', growth: 'waiting' }]),
    })

    t.equal(count(/\.log$/), 6, 'the objects of all three topics are there')
    await client.admin().alterConfigs({ type: 'broker', name: '' }, { [delay]: '0' })
    await until('the waits have ended', () => count(/\.log$|waited.\d/) === 2)
    t.strictSame(await values(client, 'archive'), ['first', 'second', 'last'])
    t.strictSame(running.errors, [])
  },
)
