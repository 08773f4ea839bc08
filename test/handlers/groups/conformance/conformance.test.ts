import { readFileSync } from 'node:fs'
import t from 'tap'
import { Node } from '../../../broker/node.ts'
import { runScenarios, scenarioSettings } from './scenarios.ts'

const file = new URL('../../../../../test/handlers/groups/conformance/kafka.json', import.meta.url)
const recorded = JSON.parse(readFileSync(file, 'utf8')) as Record<string, string[]>

t.test('the coordinator responds as Apache Kafka did when the scenarios were recorded', async (t) => {
  const node = await Node.start(t, { settings: scenarioSettings })
  const transcripts = await node.inTime(runScenarios(await node.client))
  t.strictSame(Object.keys(transcripts), Object.keys(recorded))
  for (const [name, transcript] of Object.entries(transcripts)) t.strictSame(transcript, recorded[name], name)
})
