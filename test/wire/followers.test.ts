// @needs debian kafka go
// @release
/** Other clients read from the follower in their rack, and return to the leader when it is cut off. */
import { spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { rackOf, startRacks } from '../broker/fetch/racks.ts'
import { notInstalled } from '../install/cache.ts'
import { kafkaJars } from '../support/java.ts'
import { stop } from '../support/processes.ts'
import { missing, run } from './clients.ts'

interface Reader {
  readonly skip: string | false
  /** A program that prints the values in partition 0 of the topic 'a'. */
  command(bootstrap: string, rack: string): string[]
}

const noGo = spawnSync('go', ['version']).status !== 0 && notInstalled('Go')
const goProgram = join(t.testdir(), 'clients')
if (!noGo) {
  const source = fileURLToPath(new URL('./go', import.meta.url))
  await run('go', ['-C', source, 'build', '-buildvcs=false', '-o', goProgram, '.'], { timeoutMs: 240_000 })
}
const go = (library: string): Reader => ({
  skip: noGo,
  command: (bootstrap, rack) => ['env', `RACK=${rack}`, goProgram, library, 'read', bootstrap, 'a'],
})

const readers: Record<string, Reader> = {
  librdkafka: {
    skip: missing('kcat'),
    command: (bootstrap, rack) => ['kcat', '-Cu', '-b', bootstrap, '-t', 'a', '-X', `client.rack=${rack}`],
  },
  'franz-go': go('franz-go'),
  sarama: go('sarama'),
  Java: {
    skip: kafkaJars.skip,
    command: (bootstrap, rack) => [
      'java',
      ...kafkaJars.javaArguments('org.apache.kafka.tools.consumer.ConsoleConsumer', [
        ...['--bootstrap-server', bootstrap, '--topic', 'a', '--partition', '0', '--offset', 'earliest'],
        ...['--consumer-property', `client.rack=${rack}`, '--consumer-property', 'enable.auto.commit=false'],
      ]),
    ],
  },
}

for (const [name, { skip, command }] of Object.entries(readers)) {
  t.test(`${name} follows the preferred read replica, and leaves it`, { skip }, async (t) => {
    const racks = await startRacks(t, {
      'lograft.election.timeout.ms': 1500,
      'offsets.topic.num.partitions': 1,
    })
    const { brokers } = racks
    const { leader, follower } = await racks.createTopic('a')
    const producer = racks.client.producer()
    const [program = '', ...args] = command(brokers.running.get(leader)?.bootstrap ?? '', rackOf(follower))
    const reader = spawn(program, args, { stdio: ['ignore', 'pipe', 'ignore'] })
    t.teardown(() => stop(reader, 'SIGKILL'))
    let output = ''
    reader.stdout.on('data', (text) => {
      output += text
    })
    const deliver = async (value: string) => {
      await producer.send({ topic: 'a', value })
      await brokers.until(() => output.includes(value), 60_000)
    }
    await deliver('value-1')
    await racks.untilFetchWaitsAt(follower)
    await deliver('value-2')
    racks.isolate(follower)
    await deliver('value-3')
    t.same(output.match(/value-\d/g), ['value-1', 'value-2', 'value-3'])
    brokers.net.healAll()
  })
}
