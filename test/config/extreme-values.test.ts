// @slow starts a broker two hundred times
/** A value that is accepted has to work: the lowest and the highest of each of Kafka's numeric settings. */
import t from 'tap'
import type { Row } from '../../src/config/row.ts'
import { table } from '../../src/config/table.ts'
import { Node } from '../support/node.ts'
import { whole } from '../support/whole.ts'
import { clientFor, clusterFor } from '../testkit/embedded/fixture.ts'

function extremesOf(row: Row<unknown>): string[] {
  const [lowest, highest] = row.type === 'int' ? [-(2 ** 31), 2 ** 31 - 1] : [-(2n ** 63n), 2n ** 63n - 1n]
  const low = row.negative === undefined ? [row.min ?? lowest] : [lowest, row.min ?? 0]
  return [...low, row.max ?? highest]
    .map(String)
    .filter((value) => row.refusedByBroker?.[value] === undefined)
}

/** What these values ask for: the outcome of each step that does not succeed. */
const expected: Readonly<Record<string, object>> = {
  'message.max.bytes=0': { produced: 'MESSAGE_TOO_LARGE', consumed: [] },
  'log.message.timestamp.before.max.ms=0': { produced: 'INVALID_TIMESTAMP', consumed: [] },
  'min.insync.replicas=2147483647': { produced: 'NOT_ENOUGH_REPLICAS', consumed: [] },
  // More than lograft.partitions.max allows.
  'offsets.topic.num.partitions=2147483647': {
    committed: 'COORDINATOR_NOT_AVAILABLE',
    offset: 'COORDINATOR_NOT_AVAILABLE',
  },
}

const succeeded = { produced: 0, committed: 'NONE', consumed: ['x'], offset: 1, errors: [] }

/** These close the test's connection, which the tests of the server cover. */
const closesConnections =
  /^(max\.connections(\.per\.ip)?=0|socket\.request\.max\.bytes=1|connections\.max\.idle\.ms=1)$/

t.test('a broker serves and restarts with each extreme value', async (t) => {
  const numeric = Object.entries<Row<unknown>>(table).filter(
    ([name, { type }]) => !name.startsWith('lograft.') && ['int', 'long', 'double'].includes(type),
  )
  for (const [name, row] of numeric) {
    for (const value of extremesOf(row)) {
      const setting = `${name}=${value}`
      if (closesConnections.test(setting)) continue
      const codec = /^compression\.(\w+)\.level/.exec(name)?.[1] ?? 'producer'
      const node = new Node({
        settings: { 'offsets.topic.num.partitions': 1, 'compression.type': codec, [name]: value },
      })
      await node.start()
      await node.createTopic('orders')
      const produced = await node.inTime(node.produce('orders', ['x'], { timestamp: node.clock.now() - 1 }))
      const committed = await node.inTime(node.commit('group', 'orders', 1))
      await node.clock.advance(5)
      await node.inTime(node.restart())
      const outcome = {
        produced,
        committed,
        consumed: await node.consume('orders'),
        offset: await node.committed('group', 'orders'),
        errors: node.eventNames('error'),
      }
      await node.inTime(node.stop())
      t.strictSame(outcome, { ...succeeded, ...expected[setting] }, setting)
    }
  }
})

t.test('brokers connect to each other with the largest socket.request.max.bytes', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, settings: { 'socket.request.max.bytes': 2 ** 31 - 1 } })
  t.match(
    await clientFor(t, cluster)
      .admin()
      .createTopics([{ name: 'orders', replicationFactor: 3 }]),
    whole([{ name: 'orders' }]),
  )
})
