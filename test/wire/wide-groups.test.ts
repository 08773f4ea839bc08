// @needs kafka python
// @release
/** With 1 GiB, 400 members of Java and librdkafka on 200 topics join and are replaced, while small groups keep joining. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { sumOf } from '../../src/base/sum.ts'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { startBroker } from '../support/process-cluster.ts'
import { until } from '../support/until.ts'
import { Peer } from './clients.ts'

t.setTimeout(8 * patienceMs)

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python') } = process.env
const skip = kafkaJars.skip || (!existsSync(python) && notInstalled('confluent-kafka'))
const source = (path: string) => fileURLToPath(new URL(`./${path}`, import.meta.url))

const oneGiB = [
  '--max-old-space-size=512',
  '--import',
  'data:text/javascript,process.constrainedMemory=()=>2**30',
]
const topics = Array.from({ length: 200 }, (_, n) => `prod.orders.events.topic-${`${n}`.padStart(4, '0')}`)
const partitions = 2
/** The members that are replaced at a time, which are half of the group. */
const batch = 200

for (const protocol of ['classic', 'consumer'] as const) {
  t.test(`the ${protocol} protocol`, { skip, timeout: 4 * patienceMs }, async (t) => {
    const broker = await startBroker(t, {}, { nodeFlags: oneGiB })
    const client = new Client({ bootstrap: broker.bootstrap })
    t.teardown(() => client.close())
    const admin = client.admin()
    await admin.createTopics([...topics, 'other'].map((name) => ({ name, partitions })))
    await client.producer().send({ topic: 'other', value: 'a' })

    const args = [broker.bootstrap, 'wide', protocol, ...topics]
    const peers = [
      Peer.start('java', kafkaJars.javaArguments(source('java/WideGroup.java'), args)),
      Peer.start(python, ['-u', source('python/wide_group.py'), ...args]),
    ]
    t.teardown(() => Promise.all(peers.map((peer) => peer.end('SIGKILL'))))
    const namesOf = (round: number) => Array.from({ length: batch }, (_, n) => `member-${round}-${n}`)
    const command = (verb: string, round: number) => {
      for (const [n, name] of namesOf(round).entries()) peers[n % 2]?.say(`${verb} ${name}`)
    }

    let smallGroups = 0
    /** Eight groups with consecutive numbers use all coordinators. The initial delay of the classic ones sets the pace. */
    const joinSmallGroups = () =>
      Promise.all(
        Array.from({ length: 8 }, async (_, n) => {
          const groupProtocol = n < 4 ? 'classic' : 'consumer'
          const groupId = `small-${smallGroups++}`
          const options = { topics: ['other'], groupId, groupProtocol, from: 'beginning' } as const
          const values: string[] = []
          await using consumer = client.consumer({ ...options, stopAtEnd: true })
          for await (const { value } of consumer) values.push(String(value))
          if (values.join() !== 'a') throw new Error(`${groupId} has read [${values}]`)
        }),
      )
    async function settle(...rounds: number[]): Promise<void> {
      const expected = rounds.flatMap(namesOf).sort().join()
      const isSettled = async () => {
        await joinSmallGroups()
        for (const { ended, stderr } of peers) if (ended) throw new Error(`a program has ended: ${stderr}`)
        const [failure] = peers.flatMap(({ events }) => events)
        if (failure !== undefined) throw new Error(`a member has failed: ${JSON.stringify(failure)}`)
        if (!(await admin.listGroups()).some(({ groupId }) => groupId === 'wide')) return false
        const { state, members } = await admin.describeGroup('wide')
        const names = members.map(({ clientId }) => clientId).sort()
        const assigned = sumOf(members, ({ assignment }) => assignment.length)
        return state === 'Stable' && names.join() === expected && assigned === topics.length * partitions
      }
      await until(`the members of rounds ${rounds} have all partitions`, isSettled, patienceMs)
      t.pass(`rounds ${rounds}, beside ${smallGroups} small groups`)
    }

    for (const round of [0, 1]) command('start', round)
    await settle(0, 1)
    command('stop', 0)
    command('start', 2)
    await settle(1, 2)
    command('start', 3)
    await settle(1, 2, 3)
    command('stop', 1)
    await settle(2, 3)
    t.equal(broker.countOf('memory.limit'), 0)
  })
}
