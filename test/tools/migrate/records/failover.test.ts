// @slow runs six brokers through elections
import t from 'tap'
import { until } from '../../../support/until.ts'
import { copierFor, expectSame, partitionsOf, startSides, topic } from './fixture.ts'

t.setTimeout(300_000)

t.test('two copiers follow transactions through failovers on both sides', async (t) => {
  const sides = await startSides(t, { partitions: 6, source: { nodes: 3 }, target: { nodes: 3 } })
  const partitions = partitionsOf(6)
  const controller = new AbortController()
  t.teardown(() => controller.abort())
  const copiers = [0, 1].map(() => copierFor(sides, { follow: true, signal: controller.signal }))
  for (const copier of copiers) copier.add(partitions)
  const write = () =>
    Promise.all(
      partitions.map(async ({ partition }) => {
        await sides.source.send(['plain'.repeat(20_000)], partition)
        await sides.source.transact(partition % 2 === 0 ? 'commit' : 'abort', ['a', 'b'], partition)
      }),
    )
  const hasCaughtUp = async (): Promise<boolean> => {
    const ends = await sides.source.admin.listOffsets(partitions.map((one) => ({ ...one, at: 'end' })))
    const progress = copiers.map((copier) => copier.progress())
    return ends.every(({ offset }, at) => progress.some((own) => own[at]?.targetEnd === offset))
  }
  for (const [round, cluster] of [sides.to, sides.from, sides.to, sides.from].entries()) {
    await write()
    const leader = await cluster.leader(topic, round)
    await leader.kill()
    await write()
    await until('the copy continues without the broker', hasCaughtUp, 60_000)
    await leader.restart()
  }
  t.strictSame(
    copiers.flatMap((copier) => copier.progress()).filter(({ state }) => state === 'stopped'),
    [],
  )
  controller.abort()
  await expectSame(t, sides, partitions)
})
