import type { Test } from 'tap'
import { whole } from '../../support/whole.ts'
import { phone } from '../browser.ts'
import { markup, openTab, type TaskContext } from './context.ts'

export function groupTasks(t: Test, context: TaskContext): void {
  const { client } = context
  const admin = client.admin()

  t.test('groups are listed with their lag, and offsets are reset after a preview', async (t) => {
    const committed = async () => (await admin.committedOffsets('billing')).map(({ offset }) => offset)
    const tab = await openTab(t, context)
    await tab.go('groups')
    await tab.button('Lag').click()
    t.match(
      await tab.rows('Groups', 'analytics'),
      whole([
        ['analytics', 'orders', 'Classic', 'Empty', '0', '800,000'],
        ['billing', 'orders', 'Classic', 'Empty', '0', '100,000'],
      ]),
    )
    await tab.link('billing').click()
    await tab.button('Reset offsets').click()
    await tab.choose('Reset to', 'The end')
    await tab.button('Preview').dblclick({ delay: 100 })
    await tab.sees('read 0 records again and skip 100,000 records')
    await tab.choose('Topic', 'orders')
    await tab.choose('Reset to', 'A shift')
    await tab.fill({ Partition: '1', 'Shift by': '-25000' })
    await tab.button('Preview').click()
    t.strictSame(await tab.rows('Preview'), [['orders', '1', '225,000', '200,000', '50,000']])
    t.strictSame(await committed(), [225_000, 225_000, 225_000, 225_000])
    await tab.button('Reset 1 partition').click()
    await tab.sees('125,000')
    t.strictSame((await committed()).sort(), [200_000, 225_000, 225_000, 225_000])
    await tab.link('200,000').click()
    await tab.rows('Records', 'order-800001')
  })

  for (const type of ['Classic', 'Consumer', 'Share'] as const) {
    t.test(
      `a ${type.toLowerCase()} group shows its members, and is reset and deleted once they have left`,
      async (t) => {
        const groupId = `mailer-${type}`
        const options = { groupId, topics: ['emails'], from: 'beginning' } as const
        const member =
          type === 'Share'
            ? client.shareConsumer({ ...options, discardFailed: true })
            : client.consumer({ ...options, groupProtocol: type === 'Classic' ? 'classic' : 'consumer' })
        t.teardown(() => member.close())
        await new Promise<void>((resolve, reject) => {
          const consume = async (): Promise<void> => {
            const handle = ({ offset }: { offset: number }): void => void (offset === 29 && resolve())
            if (Symbol.asyncIterator in member) for await (const record of member) handle(record)
            else await member.run(handle)
          }
          consume().catch(reject)
        })

        const tab = await openTab(t, context)
        await tab.go(`groups?type=${type.toLowerCase()}&filter=mailer`)
        t.match(
          await tab.rows('Groups', 'Stable'),
          whole([[groupId, 'emails', type, 'Stable', '1', /^(\d|–)/]]),
        )
        await tab.link(groupId).click()
        await tab.sees(type === 'Share' ? 'No ready jobs' : 'Committed')
        await tab.link(type === 'Share' ? 'Workers' : 'Members').click()
        t.match((await tab.rows('Members'))[0]?.slice(1, 3), whole([/^[^/]/, /^emails \[0]$/]))
        await tab.button('Reset offsets').click()
        await tab.sees('Stop its consumers')

        await member.close()
        await tab.page.reload()
        await tab.sees('No members')
        await tab.button('Reset offsets').click()
        await tab.choose('Reset to', 'An offset')
        await tab.fill({ Offset: '12' })
        await tab.button('Preview').click()
        await tab.button('Reset 1 partition').click()
        await tab.page.locator('.stats dd', { hasText: /^18$/ }).waitFor()

        await tab.button('Delete group').click()
        await tab.button('Delete').click()
        await tab.sees(`Deleted group ${groupId}`)
        t.equal((await context.request('GET', `/api/groups/${groupId}`)).status, 404)
      },
    )
  }

  t.test('a group with any name can be opened, and its name stays text', async (t) => {
    const groupId = `${markup}/a?b=%zz#c \u202e${'x'.repeat(200)}`
    await admin.resetOffsets(groupId, { topics: ['emails'], to: 'end' })
    t.teardown(() => admin.deleteGroups([groupId]))
    const tab = await openTab(t, context, { viewport: phone })
    await tab.go('groups?filter=onerror')
    await tab.link(/onerror/).click()
    await tab.rows('Offsets', 'emails')
    t.equal(await tab.page.textContent('h1'), groupId.replace('\u202e', 'U+202E'))
    t.notOk(await tab.isTooWide())
    await tab.go('groups/..')
    await tab.sees("A browser cannot request the name '..'")
  })
}
