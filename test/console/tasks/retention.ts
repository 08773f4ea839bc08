import type { Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { openTab, type TaskContext } from './context.ts'

export function retentionTasks(t: Test, context: TaskContext): void {
  const retentionBytes = async (): Promise<string | null | undefined> =>
    (
      await context.client
        .admin()
        .describeConfigs({ type: 'topic', name: 'tenant-0003.events' }, ['retention.bytes'])
    )[0]?.value

  t.test('the timeline shows segments, log start, snapshots, groups and high watermark', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics/orders?tab=retention')
    const row = tab.page.locator('.timeline').first()
    t.match(await row.textContent(), /Log start 0.*High watermark 250,000.*analytics50,000billing225,000/)
    t.match(await row.locator('.segment').last().getAttribute('title'), /to 249,999, .* written .* ago/)

    await tab.go('topics/stock?tab=retention')
    await tab.page.locator('[title="Snapshot at 8"]').waitFor()
    await tab.link(/segments$/).click()
    t.match(
      await tab.rows('Positions'),
      whole([
        ['Log start', '8'],
        [/^Snapshot of 2 B/, '8'],
        ['High watermark', '12'],
      ]),
    )
    t.ok((await tab.rows('Segments')).length > 1)
  })

  t.test('a policy is previewed with what it deletes and which groups lose records', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics/orders?tab=retention')
    await tab.fill({ 'Keep per partition': '8' })
    await tab.choose('Unit of “Keep per partition”', 'MiB')
    await tab.button('Preview').click()
    const { body } = await context.request('GET', '/api/topics/orders/timeline?set=retention.bytes=8388608')
    const { partitions } = body as { partitions: { deletion: { records: number } }[] }
    const deleted = partitions.reduce((sum, { deletion }) => sum + deletion.records, 0)
    await tab.sees(`would delete ${deleted.toLocaleString('en')} records`)
    await tab.sees(`Group analytics has not read ${(deleted - 200_000).toLocaleString('en')} of them`)
    t.equal(await tab.page.locator('.timeline:has(.deleted)').count(), partitions.length)
    await tab.button('Discard').click()
    await tab.page.locator('.timeline .deleted').first().waitFor({ state: 'detached' })
    t.equal(await tab.field('Keep per partition').inputValue(), '')
  })

  t.test(
    'the timeline is scaled by time, and a preview tells what goes soon and what is held back',
    async (t) => {
      await using cluster = await startCluster({ http: true })
      await using client = new Client({ bootstrap: cluster.bootstrap })
      await client
        .admin()
        .createTopics([{ name: 'clicks', partitions: 2, configs: { 'segment.ms': '25min' } }])
      const producer = client.producer()
      const transactional = client.producer({ transactionalId: 'slow', transactionTimeoutMs: 900_000 })
      // Write three segments that span 20 minutes each. The first has 200 records, and the others have two each.
      for (const length of [100, 1, 1]) {
        for (const pause of ['20min', '10min']) {
          await producer.sendAll(
            Array.from({ length }, () => ({ topic: 'clicks', partition: 0, value: 'x' })),
          )
          await cluster.clock.advance(pause)
        }
      }
      await client.admin().resetOffsets('audit', { partitions: [{ topic: 'clicks', partition: 0 }], to: 201 })
      await transactional.transaction(async (transaction) => {
        await transaction.send({ topic: 'clicks', partition: 1, value: 'open' })
        await cluster.clock.advance('5min')
        const tab = await openTab(t, { ...context, url: cluster.brokers[0]?.http ?? '' })
        await tab.go('topics/clicks?tab=retention&retention.ms=3600000')
        await tab.sees('would delete 200 records now')
        await tab.sees('would delete 4 records in the next 4')
        await tab.sees('1 record after the hold by open transaction')
        await tab.sees('Group audit has not read 3 of them')
        const widthOf = async (selector: string) =>
          (await tab.page.locator(selector).first().boundingBox())?.width ?? 0
        const axisMinutes = 120
        for (const state of ['deleted', 'soon']) {
          const share = (await widthOf(`.timeline-bar .${state}`)) / (await widthOf('.timeline-bar'))
          t.equal(Math.round(share * axisMinutes), 20, `the first segment that is ${state}`)
        }
        await tab.go('topics/clicks?tab=retention&retention.ms=60000')
        await tab.page.locator('.timeline-bar .held[title*="held back"]').waitFor()
      })
    },
  )

  t.test("a table's names are listed, a saved key is read, and a name is retired", async (t) => {
    await using cluster = await startCluster({ http: true })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    const snapshot = { name: 'owners', every: 1, keepHistory: true }
    const table = await client.table('seats', {
      initial: () => '',
      evolve: (_, owner: string) => owner,
      snapshot,
    })
    await table.update('12A', () => ['<b>zoë</b>'])
    await table.close()
    await t.test('in a tab', async (t) => {
      const tab = await openTab(t, { ...context, url: cluster.brokers[0]?.http ?? '' })
      await tab.go('topics/seats?tab=retention')
      await tab.sees('from offset 0, keeps its history')
      await tab.fill({ Key: '12A' })
      await tab.button('Look up').click()
      await tab.sees('"<b>zoë</b>"')
      await tab.button('Retire owners').click()
      await tab.fill({ 'Type its name to confirm': 'owners' })
      await tab.button('Retire').click()
      await tab.sees('owners was retired')
      t.strictSame(await client.snapshots.series('seats'), [])
    })
  })

  t.test('a policy is applied only after a confirmation', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics/tenant-0003.events?tab=retention')
    await tab.fill({ 'Keep per partition': '1.5' })
    await tab.button('Preview').click()
    await tab.button('Apply policy').click()
    await tab.sees('Keep per partition: changes from no limit to 1,536 MiB')
    t.equal(await retentionBytes(), '-1')
    await tab.button('Apply').click()
    await tab.sees('Applied the policy')
    t.equal(await retentionBytes(), '1610612736')
  })
}
