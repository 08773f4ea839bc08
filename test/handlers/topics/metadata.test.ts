// @slow
import t from 'tap'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { zeroUuid } from '../../../src/protocol/notation.ts'
import { whole } from '../../support/whole.ts'
import { startHandlers } from '../fixture.ts'
import { outcome, startNode, unknownId } from '../node-fixture.ts'

const { node, base } = await startNode(t)

t.test('Metadata', async (t) => {
  const ask = async (asked: [name: string | null, topicId: string][] | null, version = 12) => {
    const answer = await node.ask(
      Metadata,
      {
        topics: asked?.map(([name, topicId]) => ({ name, topicId })) ?? null,
        allowAutoTopicCreation: version < 4,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      },
      version,
    )
    return answer.topics.map((row) => `${outcome(row.name, row)} ${row.partitions.length}`)
  }
  t.strictSame(await ask(null), ['base: NONE 2'])
  t.strictSame(await ask([]), [])
  t.strictSame(await ask([], 0), ['base: NONE 2'], 'all, in the words of version 0')
  t.strictSame(
    await ask([
      ['base', zeroUuid],
      ['base', zeroUuid],
    ]),
    ['base: NONE 2'],
    'once',
  )
  t.strictSame(await ask([[null, base]]), ['base: NONE 2'])
  t.strictSame(await ask([['base', unknownId]]), ['null: UNKNOWN_TOPIC_ID 0'], 'the id counts')
  t.strictSame(
    await ask([
      ['nix', zeroUuid],
      ['..', zeroUuid],
      ['', zeroUuid],
    ]),
    ['nix: UNKNOWN_TOPIC_OR_PARTITION 0', '..: INVALID_TOPIC_EXCEPTION 0', ': INVALID_TOPIC_EXCEPTION 0'],
  )
  t.strictSame(await node.topicNames(), ['base'])
  const { topics } = await node.metadata(['made'], true)
  t.match(
    topics,
    whole([
      { name: 'made', errorCode: 0, partitions: [{ leaderId: 1, isrNodes: [1], offlineReplicas: [] }] },
    ]),
  )
  t.match((await node.metadata(['..'], true)).topics, whole([{ errorCode: 17, partitions: [] }]))
  t.match(
    (await node.metadata(['__consumer_offsets'], false)).topics,
    whole([{ errorCode: 3, isInternal: true }]),
  )
})

t.test('requests that have waited for a new topic do not all hold their responses at once', async (t) => {
  for (const topics of [null, [{ name: 'wide', topicId: zeroUuid }]]) {
    const { broker, ask } = startHandlers()
    const placements = Array.from({ length: 100 }, () => [2])
    const maps = { configs: new Map(), reassignments: new Map(), histories: new Map() }
    broker.image.topics.add({ name: 'wide', id: unknownId, placements, ...maps })
    const creation = new Promise((resolve) => setImmediate(resolve))
    const steps: string[] = []
    Object.assign(broker, {
      controller: { underWay: () => creation, beginning: () => undefined },
      partition: (id: string, index: number) => {
        if (id === unknownId && index === 0) steps.push('built')
      },
    })
    const request = { topics, allowAutoTopicCreation: false, includeTopicAuthorizedOperations: false }
    await Promise.all([1, 2].map(() => ask(Metadata, 12, request).then(() => steps.push('encoded'))))
    t.strictSame(steps, ['built', 'encoded', 'built', 'encoded'])
  }
})
