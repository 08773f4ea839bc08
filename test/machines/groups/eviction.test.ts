import t from 'tap'
import { measureOffsets } from '../../../src/machines/groups/footprint.ts'
import { emptyCluster } from '../../../src/machines/groups/modern/context.ts'
import type { GroupSettings } from '../../../src/machines/groups/settings.ts'
import { encodeSubscription } from '../../../src/protocol/consumer-protocol.ts'
import { replayGroupOf } from '../../../src/protocol/replay-marks.ts'
import { restoredGroups } from '../../../src/tools/backup/restore/restored-state.ts'
import { whole } from '../../support/whole.ts'
import { Client, GroupsHarness, stabilize, topicId } from './harness.ts'

const day = 86_400_000

function coordinator(settings: Partial<GroupSettings>) {
  const harness = new GroupsHarness(
    { offsetsRetentionCheckIntervalMs: day, groupMaxSessionTimeoutMs: 20 * day, ...settings },
    {
      ...emptyCluster,
      pinnedGroups: () => new Set(['pinned']),
    },
  )
  const commit = (groupId: string, offset = 10, topic = 't') =>
    new Client(harness, groupId, { groupId }).commit(topic, 0, offset).value
  /** Returns the groups that have gone. */
  const evict = () => {
    const before = [...harness.state.groups.keys()]
    if (harness.ask({ type: 'needsEviction' }).value) harness.ask({ type: 'evict' })
    harness.checkReplica()
    return before.filter((groupId) => !harness.state.groups.has(groupId))
  }
  return { harness, commit, evict }
}

t.test('without a retention, offsets stay while there is room', async (t) => {
  const { harness, commit, evict } = coordinator({ groupsMax: 4 })
  commit('simple')
  const member = new Client(harness, 'member')
  stabilize(member)
  member.commit('t', 0, 10)
  member.leave()
  harness.advance(400 * day)
  harness.failOver()
  t.strictSame(evict(), [])
  t.strictSame([...harness.state.groups.keys()], ['simple', 'g'])
})

const interruptions: Record<string, (harness: GroupsHarness) => void> = {
  nothing() {},
  'a failover': (harness) => harness.failOver(),
  'a failover to a broker whose clock is behind'(harness) {
    harness.steppedMs -= 100 * day
    harness.failOver()
  },
  'a restore'(harness) {
    harness.replica = restoredGroups(harness.state)
    harness.failOver()
  },
}

for (const [name, interrupt] of Object.entries(interruptions)) {
  t.test(`the group that has been idle longest goes first, after ${name}`, async (t) => {
    const { harness, commit } = coordinator({ groupsMax: 100 })
    const [running, visiting] = ['running', 'visiting'].map((groupId) => {
      commit(groupId)
      return new Client(harness, groupId, { groupId, sessionTimeoutMs: 3 * day })
    }) as [Client, Client]
    stabilize(running)
    const history = [
      () => commit('recommitted'),
      () => commit('behind', 0),
      () => commit('done'),
      () => {
        stabilize(visiting)
        visiting.leave()
      },
      () => commit('recommitted', 10, 'other'),
      () => commit('last'),
    ]
    for (const step of history) {
      harness.advance(60_000)
      step()
    }
    interrupt(harness)
    harness.advance(11 * day)
    for (let n = 0; n < 65; n++) commit(`young-${n}`)
    const order = [0, 1, 2, 3, 4, 5].flatMap((n) => {
      const before = [...harness.state.groups.keys()]
      harness.ask({ type: 'evict' })
      commit(`new-${n}`)
      return before.filter((groupId) => !harness.state.groups.has(groupId))
    })
    t.strictSame(order, ['behind', 'done', 'visiting', 'recommitted', 'last', 'running'])
  })
}

t.test('eviction frees memory from 75% down to 70%', async (t) => {
  const offsetsBytesMax = 200_000
  const { harness, commit, evict } = coordinator({ offsetsBytesMax })
  const fill = () => measureOffsets(harness.state) / offsetsBytesMax
  for (let n = 0; fill() < 0.74; n++) commit(`old-${n}`)
  harness.advance(7 * day)
  t.strictSame(evict(), [])
  for (let n = 0; fill() <= 0.75; n++) commit(`new-${n}`)
  evict()
  t.ok(fill() > 0.69 && fill() <= 0.7, `${fill()}`)
})

t.test('none goes within seven days of its last commit or member', async (t) => {
  const { harness, commit, evict } = coordinator({ groupsMax: 2 })
  commit('simple', 10, 'emptied')
  const member = new Client(harness, 'member', { sessionTimeoutMs: 20 * day })
  stabilize(member)
  member.commit('t', 0, 10)
  harness.advance(3 * day)
  commit('simple')
  member.leave()
  harness.advance(7 * day - 1)
  t.strictSame([evict(), harness.fetchAll('simple').length], [[], 2])
  commit('simple')
  harness.advance(1)
  t.strictSame(evict(), ['g'])
})

for (const [limit, kept] of [
  [{ offsetsBytesMax: 1 }, ['t']],
  [{ groupsMax: 1 }, ['t', 'left']],
] as const) {
  t.test(`at ${Object.keys(limit)}, a group with members keeps the offsets of ${kept}`, async (t) => {
    const { harness, evict } = coordinator(limit)
    const metadata = encodeSubscription({ topics: ['t'] }, 0)
    const member = new Client(harness, 'member', { sessionTimeoutMs: 20 * day, metadata })
    stabilize(member)
    for (const topic of ['t', 'left']) member.commit(topic, 0, 10)
    harness.advance(8 * day)
    evict()
    t.strictSame(
      harness.fetchAll().map(({ name }) => name),
      kept,
    )
  })
}

t.test('every eviction has a warning, whatever the group loses', async (t) => {
  const { harness, commit } = coordinator({ offsetsBytesMax: 1 })
  const metadata = encodeSubscription({ topics: ['t'] }, 0)
  const member = new Client(harness, 'member', { sessionTimeoutMs: 20 * day, metadata })
  stabilize(member)
  member.commit('left', 0, 10)
  commit('idle')
  harness.advance(8 * day)
  commit('without topics', 10, 'deleted')
  harness.ask({ type: 'forgetTopics', topics: [{ name: 'deleted', topicId }] })
  const { machine, state, now } = harness
  const { changes } = machine.decide(state, { type: 'evict' }, now, 1)
  t.match(
    machine.eventsOf?.(state, { type: 'evict' }, changes).filter(({ level }) => level === 'warn'),
    whole([
      { event: 'group.evicted', groupId: 'g', message: /has lost its offsets in left,/ },
      { event: 'group.evicted', groupId: 'idle' },
      { event: 'group.evicted', groupId: 'without topics' },
    ]),
  )
})

for (const offsetsRetentionMs of [null, day]) {
  t.test(
    `pins, share groups, marks and open transactions stay with a retention of ${offsetsRetentionMs}`,
    async (t) => {
      const { harness, commit, evict } = coordinator({ offsetsBytesMax: 1, offsetsRetentionMs })
      commit('ordinary')
      new Client(harness, 'pinned', { groupId: 'pinned' }).commit('t', 0, 10, { retentionMs: 1 })
      commit(replayGroupOf('t'))
      const offsets = [{ topic: 't', topicId, index: 0, startOffset: 10, leaderEpoch: 0 }]
      harness.ask({ type: 'alterShareOffsets', groupId: 'share', offsets })
      new Client(harness, 'open', { groupId: 'open' }).commitTransactional({ id: 1, epoch: 0 }, 't', 0, 10)
      harness.advance(30 * day)
      evict()
      t.strictSame([...harness.state.groups.keys()], ['pinned', replayGroupOf('t'), 'share', 'open'])
    },
  )
}

t.test('with a retention, nothing goes earlier', async (t) => {
  const { harness, commit, evict } = coordinator({ groupsMax: 1, offsetsRetentionMs: 30 * day })
  commit('idle')
  harness.advance(29 * day)
  t.strictSame(evict(), [])
})

t.test('a group whose topic was deleted stays as long as its offsets would have', async (t) => {
  const forgotten = (settings: Partial<GroupSettings>) => {
    const fixture = coordinator(settings)
    for (const groupId of ['g', replayGroupOf('t')]) fixture.commit(groupId)
    fixture.harness.ask({ type: 'forgetTopics', topics: [{ name: 't', topicId }] })
    fixture.harness.advance(2 * day)
    fixture.harness.failOver()
    fixture.harness.checkReplica()
    t.strictSame([...fixture.harness.state.groups.keys()], ['g'])
    return fixture
  }
  const crowded = forgotten({ groupsMax: 6 })
  for (const groupId of ['a', 'b', 'c', 'd']) crowded.commit(groupId)
  t.strictSame(crowded.evict(), [])
  crowded.harness.advance(8 * day)
  t.strictSame(crowded.evict(), ['g'])

  const expiring = forgotten({ offsetsRetentionMs: 3 * day })
  expiring.harness.advance(5 * day)
  t.equal(expiring.harness.state.groups.size, 0)

  const { harness, commit } = forgotten({})
  const isMarked = () =>
    harness.ask({ type: 'fetchOffsets', groupId: 'g', topics: null, requireStable: false }).value
      .hasForgottenCommits
  t.ok(isMarked())
  commit('g')
  t.notOk(isMarked())
})

t.test('recent groups whose topics were deleted give way before new groups would be rejected', async (t) => {
  const { harness, commit, evict } = coordinator({ groupsMax: 20 })
  for (let n = 0; n < 20; n++) {
    commit(`run-${n}`)
    harness.ask({ type: 'forgetTopics', topics: [{ name: 't', topicId }] })
    harness.advance(1000)
    if (n < 18) t.strictSame(evict(), [])
  }
  t.strictSame(evict(), ['run-0', 'run-1'])
})
