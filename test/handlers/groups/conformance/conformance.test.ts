import { readFileSync } from 'node:fs'
import t from 'tap'
import { Node } from '../../../support/node.ts'
import { runScenarios, scenarioSettings } from './scenarios.ts'

const file = new URL('./kafka.json', import.meta.url)
const recorded = JSON.parse(readFileSync(file, 'utf8')) as Record<string, string[]>

/** Kafka's response, and the one that lograft gives instead. */
const deviations = [
  // The client may have missed an assignment together with its new epoch.
  { scenario: 'reconciliation', line: 19, kafka: 'epoch 3 unchanged', lograft: 'epoch 3 [0,1]' },
  // An assignment is repeated until the member reports it.
  { scenario: 'reconciliation', line: 16, kafka: 'epoch 2 unchanged', lograft: 'epoch 2 [0,1]' },
  { scenario: 'staticMembers', line: 12, kafka: 'epoch 2 unchanged', lograft: 'epoch 2 [0,1,2,3]' },
  // A member that was removed from a full group must give up its partitions, and Kafka's error does not say so.
  { scenario: 'shareGroup', line: 14, kafka: 'GROUP_MAX_SIZE_REACHED', lograft: 'UNKNOWN_MEMBER_ID' },
]
for (const { scenario, line, kafka, lograft } of deviations) {
  const lines = recorded[scenario] ?? []
  lines[line] = lines[line]?.replace(kafka, lograft) ?? ''
}

t.test('the coordinator responds as Apache Kafka did when the scenarios were recorded', async (t) => {
  const node = await Node.start(t, { settings: scenarioSettings })
  const transcripts = await node.inTime(runScenarios(await node.client))
  t.strictSame(Object.keys(transcripts), Object.keys(recorded))
  for (const [name, transcript] of Object.entries(transcripts)) t.strictSame(transcript, recorded[name], name)
})
