// @slow simulates three brokers for minutes of virtual time
import t from 'tap'
import type { Acknowledgement, ShareHandler, ShareRecord } from '../../../client/client.ts'
import { simulated } from '../simulated.ts'

const seeds = 2
const faults = ['kill', 'restart', 'isolateBroker', 'disconnect', 'dropResponses', 'forceRebalance'] as const
const nameOf = ({ partition, offset }: ShareRecord) => `${partition}/${offset}`

function run(seed: number) {
  const topics = [{ name: 'jobs', partitions: 3 }, 'dead']
  return simulated(
    { nodes: 3, topics, faults, seed },
    async ({ cluster, connect, send, sleep, stopFaults }) => {
      const [done, confirmed] = [new Set<string>(), new Set<string>()]
      const repeated: string[] = []
      const handler: ShareHandler = async (record) => {
        if (confirmed.has(nameOf(record))) repeated.push(nameOf(record))
        await sleep(300)
        if (record.offset % 7 === 0) throw new Error('always')
        done.add(nameOf(record))
      }
      const onAcknowledgement = ({ record, outcome, error }: Acknowledgement) => {
        if (error === null && outcome !== 'released') confirmed.add(nameOf(record))
      }
      const options = { groupId: 'g', topics: ['jobs'], deadLetter: { topic: 'dead' }, onAcknowledgement }
      for (const concurrency of [1, 4])
        void connect()
          .shareConsumer({ ...options, from: 'beginning', concurrency })
          .run(handler)
      for (let round = 0; round < 5; round++) await Promise.all([send(12, 3), sleep('3s')])
      await stopFaults()
      await cluster.settled({ groups: ['g'] })
      for (const { headers } of await cluster.records('dead'))
        done.add(`${headers[1]?.value}/${headers[2]?.value}`)
      return { done: done.size, repeated }
    },
  )
}

t.test('no record is lost, or delivered after its confirmation, and a seed repeats exactly', async (t) => {
  for (let seed = 1; seed <= seeds; seed++) {
    const { value, traceHash } = await run(seed)
    t.same(value, { done: 60, repeated: [] }, `seed ${seed}`)
    if (seed === 1) t.equal((await run(seed)).traceHash, traceHash)
  }
})
