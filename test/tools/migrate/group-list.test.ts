/** The source is scripted, because Kafka omits groups silently where lograft responds with an error. */
import t, { type Test } from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { listSourceGroups } from '../../../src/tools/migrate/group-list.ts'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'
import { Side } from '../../../src/tools/migrate/side.ts'
import { ScriptedBroker } from '../../client/scripted-broker.ts'
import { whole } from '../../support/whole.ts'
import { Side as Clients } from './records/fixture.ts'

const billing = { groupId: 'billing', protocolType: '', groupState: 'Empty', groupType: 'classic' }

async function start(t: Test) {
  const broker = await ScriptedBroker.listen(t, { __consumer_offsets: 1, orders: 1 })
  const state = { isDown: false, isDenied: false }
  broker.on(ListGroups, () => ({ errorCode: 0, groups: [] }))
  broker.on(Metadata, (request) => {
    const response = broker.metadata(request)
    const topics = response.topics.map((topic) => ({
      ...topic,
      errorCode: state.isDenied && topic.name !== 'orders' ? errorCode('TOPIC_AUTHORIZATION_FAILED') : 0,
      partitions: topic.partitions.map((one) =>
        state.isDown ? { ...one, leaderId: -1, replicaNodes: [7] } : one,
      ),
    }))
    return { ...response, topics }
  })
  const { cluster } = new Clients(t, broker.bootstrap)
  const { signal } = new AbortController()
  const side = new Side({
    name: 'source',
    cluster,
    registry: null,
    signal,
    explain: ({ message }) => message,
  })
  return { broker, state, list: (...names: string[]) => listSourceGroups(side, new NameSelection(names)) }
}

t.test('a coordinator that is down is a problem, unless all groups are named', async (t) => {
  const { state, list } = await start(t)
  t.strictSame((await list()).gaps, [])
  state.isDown = true
  t.match((await list()).gaps, whole([{ type: 'problem', message: 'no leader for __consumer_offsets-0' }]))
  t.strictSame((await list('billing')).gaps, [])
})

t.test('for a user who may not see the coordinators, any broker that is down is a problem', async (t) => {
  const { state, list } = await start(t)
  state.isDenied = true
  t.match(
    (await list()).gaps,
    whole([{ type: 'note', message: 'needs Describe on the topic __consumer_offsets' }]),
  )
  state.isDown = true
  t.match((await list()).gaps, whole([{ type: 'problem', message: 'broker 7 is down' }]))
})

t.test('the listing is repeated if a coordinator was elected meanwhile, or is loading', async (t) => {
  const { broker, state, list } = await start(t)
  const early = [0, errorCode('COORDINATOR_LOAD_IN_PROGRESS')].map((code) => ({
    errorCode: code,
    groups: [],
  }))
  state.isDown = true
  broker.on(ListGroups, () => {
    state.isDown = false
    return early.shift() ?? { errorCode: 0, groups: [billing] }
  })
  const { groups, gaps } = await list()
  t.strictSame([[...groups.keys()], gaps], [['billing'], []])
})
