import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { DeleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { zeroUuid } from '../../../src/protocol/notation.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { outcome, startNode, unknownId } from '../node-fixture.ts'

const { node, base } = await startNode(t)

t.test('DeleteTopics', async (t) => {
  const cases: [[name: string | null, topicId: string][], string[]][] = [
    [
      [
        ['nix', zeroUuid],
        [null, unknownId],
      ],
      ['nix: UNKNOWN_TOPIC_OR_PARTITION', 'null: UNKNOWN_TOPIC_ID'],
    ],
    [[['base', base]], ['base: INVALID_REQUEST']],
    [[[null, zeroUuid]], ['null: INVALID_REQUEST']],
    [[['..', zeroUuid]], ['..: UNKNOWN_TOPIC_OR_PARTITION']],
    [
      [
        ['nix', zeroUuid],
        ['nix', zeroUuid],
      ],
      ['nix: INVALID_REQUEST'],
    ],
    [
      [
        [null, base],
        [null, base],
      ],
      ['null: INVALID_REQUEST'],
    ],
    [
      [
        ['base', zeroUuid],
        [null, base],
      ],
      ['base: INVALID_REQUEST'],
    ],
  ]
  for (const [asked, wanted] of cases) {
    const topics = asked.map(([name, topicId]) => ({ name, topicId }))
    const answer = await node.ask(DeleteTopics, { topics, topicNames: [], timeoutMs: 1000 })
    t.strictSame(
      answer.responses.map((row) => outcome(row.name, row)),
      wanted,
    )
  }
  const old = await node.ask(DeleteTopics, { topicNames: ['nix', 'nix'], topics: [], timeoutMs: 1000 }, 5)
  t.strictSame(
    old.responses.map((row) => outcome(row.name, row)),
    ['nix: INVALID_REQUEST'],
  )
  t.strictSame(await node.topicNames(), ['base'])
  const id = await node.createTopic('brief')
  const gone = await node.ask(DeleteTopics, {
    topics: [{ name: null, topicId: id }],
    topicNames: [],
    timeoutMs: 1000,
  })
  t.match(gone.responses, whole([{ name: 'brief', topicId: id, errorCode: 0 }]))
  // Of two simultaneous requests one deletes the topic, and the other finds none.
  await node.createTopic('brief')
  const [one, other] = [await node.connect(), await node.connect()]
  const request = { topics: [{ name: 'brief', topicId: zeroUuid }], topicNames: [], timeoutMs: 1000 }
  const both = await Promise.all([one.ask(DeleteTopics, request), other.ask(DeleteTopics, request)])
  t.strictSame(both.map(({ responses }) => errorName(responses[0]?.errorCode ?? -1)).sort(), [
    'NONE',
    'UNKNOWN_TOPIC_OR_PARTITION',
  ])
})

t.test('DeleteTopics with delete.topic.enable=false', async (t) => {
  const careful = await Node.start(t, { settings: { 'delete.topic.enable': false } })
  await careful.createTopic('orders')
  t.equal(await careful.deleteTopic('orders'), 'TOPIC_DELETION_DISABLED')
  t.strictSame(await careful.topicNames(), ['orders'])
})
