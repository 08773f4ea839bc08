// @needs kafka previous
// @release
/** `lograft apply` and `topic export` against Apache Kafka and the previous release. */
import t, { type Test } from 'tap'
import { createClient } from '../../../client/create-client.ts'
import { fileWriter, topicsFile } from '../../../operations/declaration/fixture.ts'
import { kafkaJars } from '../../../support/java.ts'
import { startApacheKafka } from '../../../support/kafka.ts'
import { builds, ReleaseCluster } from '../../../upgrade/release-cluster.ts'
import { previousRelease } from '../../../upgrade/releases.ts'
import { lograft } from '../executable.ts'

/** Checks what holds for every cluster, and returns a function that applies topics to it. */
async function assertSession(t: Test, bootstrap: string) {
  const write = fileWriter(t)
  const applyText = (text: string, ...flags: string[]) =>
    lograft(['apply', write(text), '-b', bootstrap, ...flags])
  const apply = (topics: string[], ...flags: string[]) => applyText(topicsFile(...topics), ...flags)
  const spelt =
    'cleanup.policy: [delete, compact], min.cleanable.dirty.ratio: 1, preallocate: FALSE, retention.ms: 1d'
  const first = [
    `{ name: spelt, partitions: 2, configs: { ${spelt} } }`,
    '{ name: full, records: [value: a] }',
  ]
  t.match(await apply(first), { code: 0, stdout: /2 changes made/ })
  t.match(await apply(first, '--check'), { code: 0 })
  t.match(await apply(['valid', '{ name: full, configs: { retention.sm: 1 } }']), {
    code: 1,
    stderr: /line 3: .*retention\.sm/,
  })
  t.match(await apply(['valid', 'name: wide\n  replicationFactor: 4']), { code: 1, stderr: /line 4: / })
  await t.rejects(createClient(t, bootstrap).admin().describeTopics(['valid']), {
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
  })
  const harmless = [
    '{ name: spelt, configs: { retention.ms: 1s } }',
    '{ name: full, partitions: 3, configs: { retention.ms: 30d } }',
  ]
  t.match(await apply(harmless), { code: 0, stdout: /2 changes made/ })
  const { stdout: exported } = await lograft(['topic', 'export', '-b', bootstrap])
  t.match(exported, /name: full\n +partitions: 3\n/)
  t.match(await applyText(exported, '--check', '--prune'), { code: 0 })
  return apply
}

t.test(
  'Apache Kafka has no preview, so a shorter retention needs a confirmation',
  { skip: kafkaJars.skip },
  async (t) => {
    const apply = await assertSession(t, await startApacheKafka(t, 'PLAINTEXT', {}))
    const shorter = ['{ name: full, configs: { retention.ms: 29d } }']
    t.match(await apply(shorter), { code: 2, stdout: /! it is unknown .* no retention preview/ })
    t.match(await apply(shorter, '--yes'), { code: 0 })
    t.match(await apply(['full'], '--prune'), { code: 2, stdout: /! it is unknown/ })
    t.match(await apply(['full'], '--prune', '--yes'), { code: 0 })
    t.match(await apply(['{ name: q, configs: { lograft.queue: true } }']), {
      code: 1,
      stderr: /line 2: .*no declared queues/,
    })
  },
)

t.test(
  'the previous release previews, and keeps its kinds of topics',
  { skip: previousRelease.skip },
  async (t) => {
    const { bootstrap, client } = await new ReleaseCluster(builds.previous).launch(t)
    const apply = await assertSession(t, bootstrap)
    t.match(await apply(['{ name: full, configs: { retention.ms: 1ms } }']), {
      code: 2,
      stdout: /! this would delete 1 record/,
    })
    const kinds = [
      '{ name: q, configs: { lograft.queue: true } }',
      '{ name: s, configs: { cleanup.policy: snapshot } }',
    ]
    t.match(await apply(kinds), { code: 0 })
    await client.admin().createPartitions('s', 2)
    t.match(await apply(['q', 's'], '--prune'), { code: 0, stdout: /the cluster matches/ })
    t.notMatch((await lograft(['topic', 'export', '-b', bootstrap])).stdout, /initial/)
  },
)
