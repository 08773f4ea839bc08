// @slow
/** Where `fromBeginning: false` starts in a group that has run before, compared with kafkajs. */
import t from 'tap'
import { adapter, type Library, original } from './libraries.ts'
import { type KafkaStage, simulatedWith } from './simulated-kafka.ts'

const topics = [
  { name: 'jobs', partitions: 1 },
  { name: 'mails', partitions: 4 },
]

function groupOn({ kafka, connect, sleep }: KafkaStage) {
  const seen: string[] = []
  return {
    seen,
    async deploy(subscribed: (string | RegExp)[], autoCommit = true) {
      const consumer = kafka.consumer({ groupId: 'g' })
      await consumer.subscribe({ topics: subscribed })
      await consumer.run({
        autoCommit,
        eachMessage: async ({ message }) => void seen.push(`${message.value}`),
      })
      await sleep('10s')
      return consumer
    },
    async mail(value: string, partitions = [0, 1, 2, 3]) {
      await using client = connect()
      await client.producer().sendAll(partitions.map((partition) => ({ topic: 'mails', partition, value })))
      await sleep('10s')
    },
  }
}

/** Resolves with the values that the group has handled. */
const handled = (
  library: Library,
  scenario: (stage: KafkaStage & ReturnType<typeof groupOn>) => Promise<void>,
) =>
  simulatedWith(
    library,
    { topics, settings: { 'group.initial.rebalance.delay.ms': 3_000 }, summary: false },
    async (stage) => {
      const group = groupOn(stage)
      await group.mail('old')
      await scenario({ ...stage, ...group })
      return group.seen
    },
  )

for (const [name, library] of Object.entries({ adapter, original })) {
  t.test(`${name}: a rolling deployment that adds a topic handles none of its old messages`, async (t) => {
    const seen = await handled(library, async ({ deploy, mail }) => {
      const [first, second] = [await deploy(['jobs']), await deploy(['jobs'])]
      await first.disconnect()
      const leader = await deploy(['jobs', 'mails'])
      await second.disconnect()
      const last = await deploy(['jobs', 'mails'])
      await mail('new')
      await Promise.all([leader.disconnect(), last.disconnect()])
    })
    t.same(seen, ['new', 'new', 'new', 'new'])
  })

  t.test(`${name}: without autoCommit nothing is committed, and each start is at the end`, async (t) => {
    const seen = await handled(library, async ({ deploy, mail, client }) => {
      const first = await deploy(['mails'], false)
      await mail('first', [0, 1])
      t.same(await client.admin().committedOffsets('g'), [])
      await first.commitOffsets([{ topic: 'mails', partition: 0, offset: '2' }])
      await first.disconnect()
      await client.admin().createPartitions('mails', 5)
      await mail('stopped', [0, 1, 4])
      const second = await deploy(['mails'], false)
      await mail('second', [4])
      await second.disconnect()
    })
    t.same(seen, ['first', 'first', 'stopped', 'second'])
  })
}

t.test(
  'the leader commits the starts of partitions that it deals to a member without the topic',
  async (t) => {
    const seen = await handled(adapter, async ({ deploy, mail, kafka, sleep }) => {
      const leader = kafka.consumer({ groupId: 'g' })
      await leader.subscribe({ topics: ['jobs', 'mails'] })
      // The leader joins first, and both members are in the first generation.
      const running = leader.run({ eachMessage: async () => {} })
      await sleep(500)
      const old = await deploy(['jobs'])
      await running
      await Promise.all([leader.disconnect(), old.disconnect()])
      await mail('new')
      await (await deploy(['jobs', 'mails'])).disconnect()
    })
    t.same(seen, ['new', 'new', 'new', 'new'])
  },
)

t.test('a new match of a pattern is read from its beginning, unless it is named too', async (t) => {
  for (const named of [[], ['mails']]) {
    const seen = await handled(adapter, async ({ deploy }) => {
      await (await deploy([/^jobs$/])).disconnect()
      await (await deploy([/^(jobs|mails)$/, ...named])).disconnect()
    })
    t.equal(seen.length, named.length === 0 ? 4 : 0)
  }
})
