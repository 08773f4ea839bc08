import t from 'tap'
import { CreatePartitions } from '../../../src/protocol/apis/create-partitions.ts'
import type { RequestInput } from '../../../src/protocol/notation.ts'
import { outcome, startNode } from '../node-fixture.ts'

const { node } = await startNode(t)

t.test('CreatePartitions', async (t) => {
  type Asked = RequestInput<typeof CreatePartitions>['topics'][number]
  const to = (name: string, count: number, brokers: number[] | null = null): Asked => ({
    name,
    count,
    assignments: brokers?.map((broker) => ({ brokerIds: [broker] })) ?? null,
  })
  const cases: [Asked[], string[]][] = [
    [[to('base', 3)], ['base: NONE']],
    [[to('base', 2)], ['base: INVALID_PARTITIONS']],
    [[to('base', 1)], ['base: INVALID_PARTITIONS']],
    [[to('nix', 3)], ['nix: UNKNOWN_TOPIC_OR_PARTITION']],
    [[to('base', 3), to('base', 4)], ['base: INVALID_REQUEST']],
    [[to('base', 3, [1])], ['base: NONE']],
    [[to('base', 3, [9])], ['base: INVALID_REPLICA_ASSIGNMENT']],
    [[to('base', 4, [1])], ['base: INVALID_REPLICA_ASSIGNMENT']],
    [[to('base', 3, [])], ['base: INVALID_REPLICA_ASSIGNMENT']],
  ]
  for (const [topics, wanted] of cases) {
    const answer = await node.ask(CreatePartitions, { topics, timeoutMs: 1000, validateOnly: true })
    t.strictSame(
      answer.results.map((row) => outcome(row.name, row)),
      wanted,
    )
  }
  t.equal((await node.metadata(['base'])).topics[0]?.partitions.length, 2)
})
