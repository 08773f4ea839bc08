// @slow
/** The offsets of quiet partitions, and commits that name partitions of other members. */
import t from 'tap'
import type { Consumer, ConsumerOptions } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { type Stage, simulated } from '../simulated.ts'

const jobs = { topic: 'jobs', partition: 0 }
const expiring = {
  settings: { 'offsets.retention.minutes': 1, 'offsets.retention.check.interval.ms': 5_000 },
  timeLimit: '10m',
}

const standalone = ({ client }: Stage, options: Partial<ConsumerOptions> = {}) =>
  client.consumer({ assignments: [jobs], groupId: 'g', from: 'beginning', ...options })

async function committed({ client }: Stage): Promise<string[]> {
  return (await client.admin().committedOffsets('g')).map(({ offset, metadata }) =>
    `${offset} ${metadata ?? ''}`.trim(),
  )
}

const programs: { [name: string]: [expected: string, (stage: Stage) => Promise<Consumer>] } = {
  autoCommit: [
    '1',
    async (stage) => {
      const consumer = standalone(stage)
      void consumer.run(() => {})
      return consumer
    },
  ],
  'autoCommit that starts at a committed offset': [
    '1 earlier',
    async (stage) => {
      await standalone(stage).commit([{ ...jobs, offset: 1, metadata: 'earlier' }])
      const consumer = standalone(stage)
      void consumer.run(() => {})
      return consumer
    },
  ],
  'its own commits': [
    '1 note',
    async (stage) => {
      const consumer = standalone(stage, { autoCommit: false })
      void consumer.run(() => consumer.commit([{ ...jobs, offset: 1, metadata: 'note' }]))
      return consumer
    },
  ],
  transform: [
    '1',
    async (stage) => {
      const consumer = standalone(stage, { autoCommit: false })
      void stage.client.producer({ transactionalId: 'id' }).transform(consumer, () => {})
      return consumer
    },
  ],
}

for (const [name, [expected, start]] of Object.entries(programs)) {
  t.test(`a consumer with ${name} keeps its offset for as long as it runs`, async (t) => {
    await simulated(expiring, async (stage) => {
      await stage.send(1)
      const consumer = await start(stage)
      await stage.sleep(90_000)
      await consumer.close()
      t.strictSame(await committed(stage), [expected])
      await stage.sleep(90_000)
      t.strictSame(await committed(stage), [], 'and then it expires')
    })
  })
}

for (const name of ['autoCommit', 'transform']) {
  t.test(`a renewal with ${name} does not undo an operator's reset`, async (t) => {
    await simulated({}, async (stage) => {
      await stage.send(3)
      await programs[name]?.[1](stage)
      await stage.sleep(12_000)
      await stage.client.admin().resetOffsets('g', { to: 'beginning', topics: ['jobs'] })
      await stage.sleep(20_000)
      t.strictSame(await committed(stage), ['0'])
    })
  })

  t.test(`a renewal with ${name} does not restore a deleted group`, async (t) => {
    await simulated({}, async (stage) => {
      await stage.send(3)
      await programs[name]?.[1](stage)
      await stage.sleep(12_000)
      await stage.client.admin().deleteGroups(['g'])
      await stage.sleep(20_000)
      t.strictSame(await committed(stage), [])
    })
  })
}

for (const [name, [, start]] of Object.entries(programs)) {
  t.test(`a consumer with ${name} does not restore deleted offsets`, async (t) => {
    for (const deleted of ['group', 'offsets']) {
      await simulated({}, async (stage) => {
        await stage.send(1)
        const consumer = await start(stage)
        await stage.sleep(12_000)
        const admin = stage.client.admin()
        await (deleted === 'group' ? admin.deleteGroups(['g']) : admin.deleteOffsets('g', [jobs]))
        await stage.sleep(20_000)
        await consumer.close()
        t.strictSame(await committed(stage), [], deleted)
      })
    }
  })
}

for (const groupProtocol of ['classic', 'consumer'] as const) {
  t.test(
    `${groupProtocol}: a commit leaves out moved partitions, and rejects if no other is left`,
    async (t) => {
      await simulated({ topics: [{ name: 'jobs', partitions: 2 }] }, async (stage) => {
        const join = () => {
          const consumer = stage.client.consumer({
            topics: ['jobs'],
            groupId: 'g',
            autoCommit: false,
            groupProtocol,
          })
          void consumer.run(() => {})
          return consumer
        }
        const first = join()
        await stage.until(() => first.assignment.length === 2)
        const second = join()
        await stage.until(() => first.assignment.length === 1 && second.assignment.length === 1)
        const at = (offset: number, { assignment }: Consumer) => assignment.map((one) => ({ ...one, offset }))
        await second.commit(at(7, second))
        await first.commit([...at(1, second), ...at(2, first)])
        t.match(await failure(first.commit(at(1, second))), { code: 'REBALANCE_IN_PROGRESS' })
        t.strictSame((await committed(stage)).sort(), ['2', '7'])
        t.match(stage.logged, whole([/leaves out partitions that this member does not own/]))
      })
    },
  )
}
