// @slow
import t from 'tap'
import { migrate } from './fixture.ts'
import { startSides, topic } from './records/fixture.ts'

t.test('a copied topic grows with the target, unless the migration names a factor', async (t) => {
  const sides = await startSides(t, { target: { topics: [] } })
  await migrate(sides)
  await sides.source.admin.createTopics([{ name: 'chosen' }])
  await migrate(sides, { replicationFactor: 1 })
  t.strictSame(
    (await sides.target.admin.describeBalancer()).shortTopics.filter(({ topic }) => !topic.startsWith('_')),
    [{ topic, growth: 'waiting' }],
  )
})
