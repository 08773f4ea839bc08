// @needs kafka python
// @release
/** Java, librdkafka and lograft's client in one group, under load, on three brokers. The tests share the members. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { Client, type TopicPartition } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { until } from '../support/until.ts'
import { Peer } from './clients.ts'

t.setTimeout(4 * patienceMs)

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python') } = process.env
const skip = kafkaJars.skip || (!existsSync(python) && notInstalled('confluent-kafka'))
const options = { skip, timeout: 2 * patienceMs }
const source = (path: string) => fileURLToPath(new URL(`./${path}`, import.meta.url))

/** The name of both the group and its topic. */
const group = 'orders'
const partitions = 12
const cluster = await startCluster({
  nodes: 3,
  topics: [{ name: group, partitions }],
  settings: {
    'group.consumer.min.heartbeat.interval.ms': 100,
    'group.consumer.heartbeat.interval.ms': 100,
    'offsets.topic.num.partitions': 1,
    'lograft.election.timeout.ms': 2000,
  },
})
const bootstrap = cluster.bootstrap.join(',')
const client = new Client({ bootstrap })
const admin = client.admin()

interface MemberEvent {
  readonly event: string
  readonly name?: string
  readonly partitions?: readonly number[]
  readonly values?: readonly string[]
  readonly lost?: boolean
  readonly fatal?: boolean
}

interface Member {
  events(): readonly MemberEvent[]
  stop(): Promise<unknown>
}

type Protocol = 'classic' | 'consumer'
let jvm: Peer<MemberEvent> | undefined

const libraries = {
  java(protocol: Protocol): Member {
    const peer =
      jvm ??
      Peer.start<MemberEvent>('java', kafkaJars.javaArguments(source('java/Members.java'), [bootstrap]))
    const name = `java-${everyMember.length}`
    jvm = peer
    peer.say(`start ${name} ${group} ${protocol}`)
    return {
      events: () => peer.events.filter((event) => event.name === name),
      stop: async () => peer.say(`stop ${name}`),
    }
  },

  librdkafka(protocol: Protocol): Member {
    const args = {
      library: 'confluent_kafka',
      bootstrap,
      group,
      topic: group,
      strategy: 'cooperative-sticky',
      session: 45_000,
      protocol,
    }
    const peer = Peer.start<MemberEvent>(python, ['-u', source('python/member.py'), JSON.stringify(args)])
    return { events: () => peer.events, stop: () => peer.end() }
  },

  lograft(groupProtocol: Protocol): Member {
    const events: MemberEvent[] = []
    const note =
      (event: string, lost = false) =>
      (list: readonly TopicPartition[]) =>
        void events.push({ event, lost, partitions: list.map(({ partition }) => partition) })
    const consumer = client.consumer({
      ...{
        topics: [group],
        groupId: group,
        groupProtocol,
        from: 'beginning',
        fetchWaitMs: 50,
        autoCommitIntervalMs: 100,
      },
      ...(groupProtocol === 'classic'
        ? { heartbeatIntervalMs: 100, assignors: ['cooperative-sticky'] as const }
        : {}),
      rebalance: { assigned: note('assigned'), revoked: note('revoked'), lost: note('revoked', true) },
    })
    const consume = async () => {
      for await (const { value } of consumer) events.push({ event: 'records', values: [String(value)] })
    }
    consume().catch(() => events.push({ event: 'failed', fatal: true }))
    return { events: () => events, stop: () => consumer.close() }
  },
}
type Library = keyof typeof libraries
const allLibraries = Object.keys(libraries) as Library[]

const everyMember: Member[] = []
const running = new Map<Library, Member>()
const allEvents = () => everyMember.flatMap((member) => member.events())

let sent = 0
let isLoaded = skip === false
const load = (async () => {
  const producer = client.producer()
  while (isLoaded) {
    const records = Array.from({ length: partitions }, (_, partition) => ({
      topic: group,
      partition,
      value: String(sent + partition),
    }))
    await producer.sendAll(records)
    sent += partitions
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
})()

t.teardown(async () => {
  isLoaded = false
  await load
  await Promise.all([...running.values()].map((member) => member.stop()))
  await jvm?.end()
  await client.close()
  await cluster.stop()
})

function ownedBy(member: Member): number[] {
  const owned = new Set<number>()
  for (const { event, partitions = [] } of member.events()) {
    for (const partition of partitions) {
      if (event === 'assigned') owned.add(partition)
      else owned.delete(partition)
    }
  }
  return [...owned]
}

/** Waits until the members have equal shares of all partitions, and have read everything that was sent until then. */
async function settle(): Promise<void> {
  const shares = () => [...running.values()].map(ownedBy)
  const isBalanced = () =>
    shares().every(({ length }) => length === partitions / running.size) &&
    new Set(shares().flat()).size === partitions
  await until(
    () => `the members have equal shares, not ${JSON.stringify(shares())}: ${jvm?.stderr}`,
    isBalanced,
    patienceMs,
  )
  await until(
    'the group is stable',
    async () => (await admin.describeGroup(group))?.state === 'Stable',
    patienceMs,
  )
  const count = sent
  const isRead = () => {
    const values = new Set(allEvents().flatMap(({ values = [] }) => values))
    return Array.from({ length: count }, (_, at) => String(at)).every((value) => values.has(value))
  }
  await until(`all of ${count} records are read`, isRead, patienceMs)
}

function start(library: Library, protocol: Protocol): void {
  const member = libraries[library](protocol)
  everyMember.push(member)
  running.set(library, member)
}

/** Restarts the members one by one with a different protocol. Returns the type of the group after each. */
async function migrate(protocol: Protocol): Promise<string[]> {
  const types: string[] = []
  for (const library of allLibraries) {
    await running.get(library)?.stop()
    running.delete(library)
    await settle()
    start(library, protocol)
    await settle()
    types.push((await admin.describeGroup(group))?.type ?? 'absent')
  }
  return types
}

async function consumerGroups(words: string): Promise<string> {
  const args = ['--bootstrap-server', bootstrap, ...words.split(' ')]
  const { stdout, stderr } = await kafkaJars.run(
    'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
    args,
  )
  return `${stdout}${stderr}`.replace(/ +/g, ' ')
}

const failures = () => allEvents().filter(({ lost, fatal }) => lost === true || fatal === true)

t.test(
  'a classic group migrates to the consumer protocol member by member, and loses no record',
  options,
  async (t) => {
    for (const library of allLibraries) start(library, 'classic')
    await settle()
    t.strictSame(await migrate('consumer'), ['consumer', 'consumer', 'consumer'])
    t.strictSame(failures(), [])
  },
)

t.test(
  'kafka-consumer-groups lists and describes the consumer group, and does not delete it',
  options,
  async (t) => {
    t.match(await consumerGroups('--list --type consumer --state stable'), /orders Consumer Stable/)
    t.match(
      await consumerGroups(`--describe --group ${group} --state --verbose`),
      /orders \S+ \(\d\) uniform Stable (\d+) \1 3/,
    )
    const members = await consumerGroups(`--describe --group ${group} --members --verbose`)
    t.equal(members.match(/ 4 (\d+) (orders:[\d,]+) \1 \2/g)?.length, 3, members)
    t.match(await consumerGroups(`--delete --group ${group}`), 'GroupNotEmptyException')
  },
)

t.test('the members keep their partitions when the coordinator is killed', options, async (t) => {
  const rebalances = () => allEvents().filter(({ partitions = [] }) => partitions.length > 0).length
  const before = rebalances()
  const [topic] = await admin.describeTopics(['__consumer_offsets'])
  const coordinator = cluster.brokers.find(({ nodeId }) => nodeId === topic?.partitions[0]?.leader)
  t.ok(coordinator)
  await coordinator?.kill()
  const count = sent
  await until('records are sent again', () => sent > count + partitions, patienceMs)
  await settle()
  await coordinator?.restart()
  t.equal((await admin.describeGroup(group))?.state, 'Stable')
  t.equal(rebalances(), before)
})

t.test(
  'the group migrates back to the classic protocol member by member, and loses no record',
  options,
  async (t) => {
    t.strictSame(await migrate('classic'), ['consumer', 'consumer', 'classic'])
    t.strictSame(failures(), [])
  },
)
