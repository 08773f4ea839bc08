import t from 'tap'
import type { BalancedBroker, ShortTopic } from '../../../client/client.ts'
import { growthLines, growthProblemsOf, growthStatusOf } from '../../../src/tools/cli/growth-status.ts'

/** One letter for each broker: its host, in upper case for a controller. */
function statusOf(hosts: string, growth: Record<string, string> = {}, running = [1, 2, 3, 4]) {
  const brokers = [...hosts].map(
    (host, at): BalancedBroker => ({
      ...{ nodeId: at + 1, hostName: host.toLowerCase(), shouldVote: host === host.toUpperCase() },
      ...{ presence: 'up', isDraining: false, replicas: 0, diskPercent: null },
    }),
  )
  const shortTopics = Object.entries(growth).map(([topic, state]): ShortTopic => ({ topic, growth: state }))
  const balancer = {
    state: 'off',
    explanation: '',
    brokers,
    moves: [],
    waiting: 0,
    sharingHost: 0,
    shortTopics,
  }
  return growthStatusOf(balancer, new Set(running), [1])
}

t.test('only a growth that the cluster can do is a problem', async (t) => {
  t.strictSame(growthProblemsOf(statusOf('Abc', { a: 'blocked', c: 'kept' })), [])
  t.strictSame(growthProblemsOf(statusOf('Abc', { a: 'growing', b: 'waiting', c: 'blocked' })), [
    '2 topics still growing to three replicas',
  ])
  t.strictSame(growthProblemsOf(statusOf('Abb', { a: 'waiting' })), [])
})

t.test('stored topics are named with the command that raises them', async (t) => {
  const status = statusOf('ABC', { __consumer_offsets: 'waiting', orders: 'kept', clicks: 'kept' })
  t.strictSame(growthLines(status, 20), [
    'fewer than three replicas: topics clicks, orders',
    '  `lograft cluster rebalance --replication-factor 3 --topic clicks --topic orders` adds the others',
  ])
})

t.test('controllers are suggested on running hosts that have none', async (t) => {
  t.strictSame(statusOf('Aabc').controllerCandidates, [3, 4])
  t.strictSame(statusOf('AbCd').controllerCandidates, [2])
  t.strictSame(statusOf('Abcd', {}, [1, 3, 4]).controllerCandidates, [3, 4])
  t.strictSame(statusOf('abc').controllerCandidates, [2, 3], 'from a broker that knows no voter')
  t.strictSame(statusOf('ABCd').controllerCandidates, [])
})

t.test('nothing is said on fewer than three hosts', async (t) => {
  t.strictSame(growthLines(statusOf('Abb', { a: 'kept', b: 'waiting' }), 20), [])
})
