/** Records kafka.json from Apache Kafka: `node test/handlers/groups/conformance/record-kafka.ts`. */
import { writeFileSync } from 'node:fs'
import t from 'tap'
import { nodeWorld } from '../../../../src/io/node-world.ts'
import { Client } from '../../../server/fixture.ts'
import { patienceMs } from '../../../support/java.ts'
import { startApacheKafka } from '../../../support/kafka.ts'
import { NodeClient } from '../../../support/node.ts'
import { runScenarios, scenarioSettings } from './scenarios.ts'

t.setTimeout(patienceMs)
t.test('record the responses of Apache Kafka', { timeout: patienceMs }, async (t) => {
  const bootstrap = await startApacheKafka(t, 'PLAINTEXT', {
    ...scenarioSettings,
    'group.consumer.assignment.interval.ms': 0,
    'share.coordinator.state.topic.replication.factor': 1,
    'share.coordinator.state.topic.min.isr': 1,
    'share.coordinator.state.topic.num.partitions': 1,
  })
  const [host = '', port] = bootstrap.split(':')
  const connection = await nodeWorld().net.connect({ host, port: Number(port), timeoutMs: patienceMs })
  t.teardown(() => connection.destroy())
  const client = new NodeClient(new Client(connection))
  const transcripts = await runScenarios(client)
  const file = new URL('./kafka.json', import.meta.url)
  writeFileSync(file, `${JSON.stringify(transcripts, null, 2)}\n`)
})
