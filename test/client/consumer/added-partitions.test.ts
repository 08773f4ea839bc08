import t from 'tap'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'

t.test('a new consumer without a group reads a partition that its client has not seen yet', async (t) => {
  const cluster = await clusterFor(t)
  const [reader, operator] = [clientFor(t, cluster), clientFor(t, cluster)]
  const readAll = async () => {
    const values: string[] = []
    for await (const { value } of reader.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
      values.push(String(value))
    return values.sort()
  }
  await operator.producer().send({ topic: 'orders', value: 'first' })
  t.strictSame(await readAll(), ['first'])
  await operator.admin().createPartitions('orders', 2)
  await operator.producer().send({ topic: 'orders', partition: 1, value: 'second' })
  t.strictSame(await readAll(), ['first', 'second'])
})
