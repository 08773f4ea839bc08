// @slow
/** What depends on time, failures or size. test/handlers/groups/conformance has the plain conversations. */
import t from 'tap'
import { runSteps } from '../../../../src/base/steps.ts'
import { encodeAssignment, encodeSubscription } from '../../../../src/protocol/consumer-protocol.ts'
import { Client, stabilize } from '../harness.ts'
import { rebalanceMs, Stage, sessionMs } from './stage.ts'

const day = 86_400_000
const memberIds = (stage: Stage) => [...(stage.group?.members.keys() ?? [])]

/** 'x' has been told to revoke one of its two partitions at epoch 2, and 'y' waits for it at epoch 3. */
function revoking(): Stage {
  const stage = new Stage({ a: 2 })
  stage.heartbeat('x', 0)
  stage.heartbeat('y', 0)
  stage.heartbeat('x', 2)
  return stage
}

function committer(stage: Stage, memberId: string, generation: number): Client {
  return Object.assign(new Client(stage.harness, memberId), {
    memberId,
    generation,
    topicId: stage.idOf('a'),
  })
}

t.test('a heartbeat that changes nothing writes nothing, also while members wait or revoke', async (t) => {
  const stage = revoking()
  const { changes } = stage.harness
  stage.heartbeat('x', 2, { topics: ['a', 'a'], rebalanceTimeoutMs: rebalanceMs, ...stage.owning(0, 1) })
  stage.heartbeat('y', 3)
  t.equal(stage.harness.changes, changes)
})

t.test('a heartbeat neither scans nor copies the group', async (t) => {
  const stage = revoking()
  const fail = () => {
    throw new Error('the members were scanned')
  }
  Object.assign(stage.group?.members ?? {}, {
    values: fail,
    keys: fail,
    entries: fail,
    [Symbol.iterator]: fail,
  })
  stage.heartbeat('x', 2, { canDefer: false, ...stage.owning(0) })
  t.strictSame(stage.named(stage.heartbeat('y', 3, { canDefer: false }).value), ['a-1'])
})

t.test('a member that missed its new epoch may repeat a heartbeat that omits its partitions', async (t) => {
  const stage = revoking()
  stage.heartbeat('x', 2, stage.owning(0))
  const repeated = stage.heartbeat('x', 2)
  t.equal(repeated.refused, undefined)
  t.equal(repeated.value.memberEpoch, 3)
  t.strictSame(stage.named(repeated.value), ['a-0'])
  t.equal(stage.heartbeat('x', 2, stage.owning(0, 1)).refused, 'FENCED_MEMBER_EPOCH')
  t.equal(stage.heartbeat('x', 1).refused, 'FENCED_MEMBER_EPOCH')
})

t.test('an assignment is repeated until the member acknowledges it', async (t) => {
  const stage = revoking()
  const assignmentAfter = (...args: Parameters<Stage['heartbeat']>) =>
    stage.named(stage.heartbeat(...args).value)
  t.strictSame(assignmentAfter('x', 2), ['a-0'], 'a revocation')
  stage.heartbeat('x', 2, stage.owning(0))
  t.strictSame([assignmentAfter('y', 3), assignmentAfter('y', 3)], [['a-1'], ['a-1']], 'a released partition')
  stage.harness.failOver()
  t.strictSame(assignmentAfter('y', 3), ['a-1'], 'by a new coordinator too')
  t.strictSame([assignmentAfter('y', 3, stage.owning(1)), assignmentAfter('y', 3)], [null, null])
})

t.test('a partition is not revoked from a member that has missed its assignment', async (t) => {
  const stage = new Stage({ a: 1 })
  stage.heartbeat('x', 0)
  stage.heartbeat('x', 2, stage.owning(0))
  stage.setTopic('a', 2)
  stage.heartbeat('x', 2)
  stage.heartbeat('y', 0)
  const repeated = stage.heartbeat('x', 2).value
  t.strictSame([repeated.memberEpoch, stage.named(repeated)], [3, ['a-0', 'a-1']])
  t.strictSame(stage.named(stage.heartbeat('x', 3, stage.owning(0, 1)).value), ['a-0'])
})

t.test('nor is one that it has gained within its epoch, until its rebalance timeout', async (t) => {
  const missedGain = () => {
    const stage = revoking()
    stage.heartbeat('x', 2, stage.owning(0))
    stage.heartbeat('y', 3)
    stage.heartbeat('y', 3, { topics: [] })
    return stage
  }
  const [stage, silent] = [missedGain(), missedGain()]
  t.strictSame(stage.named(stage.heartbeat('y', 3).value), ['a-1'])
  t.strictSame(stage.named(stage.heartbeat('y', 3, stage.owning(1)).value), [])
  silent.harness.advance(rebalanceMs - 1)
  t.equal(silent.heartbeat('y', 3).refused, undefined)
  silent.harness.advance(1)
  t.strictSame(memberIds(silent), ['x'])
})

t.test('only a member that waits for partitions is asked to return early', async (t) => {
  const stage = revoking()
  t.equal(stage.heartbeat('y', 3).value.heartbeatIntervalMs, 500)
  t.equal(stage.heartbeat('x', 2, stage.owning(0)).value.heartbeatIntervalMs, 5000)
  t.equal(stage.heartbeat('y', 3).value.heartbeatIntervalMs, 5000)
})

t.test(
  'a member that does not revoke within its rebalance timeout is removed, despite its heartbeats',
  async (t) => {
    const stage = revoking()
    stage.harness.advance(rebalanceMs - 1)
    t.equal(stage.heartbeat('x', 2, stage.owning(0, 1)).refused, undefined)
    stage.harness.advance(1)
    t.equal(stage.heartbeat('x', 2).refused, 'UNKNOWN_MEMBER_ID')
    t.strictSame(stage.named(stage.heartbeat('y', 3).value), ['a-0', 'a-1'])
  },
)

t.test('a new coordinator knows the owners, and starts whole sessions and rebalance timeouts', async (t) => {
  const stage = revoking()
  stage.harness.advance(rebalanceMs - 1)
  stage.harness.failOver()
  t.strictSame(stage.named(stage.heartbeat('y', 3).value), null)
  stage.harness.advance(rebalanceMs - 1)
  t.strictSame(memberIds(stage), ['x', 'y'])
  stage.harness.advance(1)
  t.strictSame(memberIds(stage), ['y'])
  stage.harness.advance(sessionMs - rebalanceMs)
  t.equal(stage.describe().value.phase, 'Empty')
})

t.test('the partitions of a static member that has left are kept for one session', async (t) => {
  const stage = new Stage({ a: 1 })
  stage.heartbeat('x', 0, { instanceId: 'i' })
  stage.heartbeat('x', -2, { instanceId: 'i' })
  stage.harness.advance(sessionMs - 1)
  t.strictSame(stage.named(stage.heartbeat('y', 0).value), [])
  stage.harness.advance(1)
  t.strictSame(stage.named(stage.heartbeat('y', 3).value), ['a-0'])
})

t.test('a target that names the predecessor of a static member is not installed', async (t) => {
  const stage = new Stage({ a: 1 })
  stage.heartbeat('x', 0, { instanceId: 'i' })
  stage.heartbeat('x', -2, { instanceId: 'i' })
  stage.setTopic('a', 2)
  const target = stage.computeTarget()
  stage.heartbeat('y', 0, { instanceId: 'i', canDefer: false })
  t.equal(target && stage.harness.ask(target).value, false)
  t.strictSame(stage.named(stage.heartbeat('y', 2).value), ['a-0', 'a-1'])
})

t.test('a transaction commits only for partitions that the member has owned since its epoch', async (t) => {
  const stage = revoking()
  stage.heartbeat('x', 2, stage.owning(0))
  const commit = (memberId: string, epoch: number, index: number) =>
    committer(stage, memberId, epoch).commitTransactional({ id: 1, epoch: 0 }, 'a', index, 5).refused
  t.equal(commit('x', 3, 0), undefined)
  t.equal(commit('x', 2, 0), undefined)
  t.equal(commit('x', 2, 1), 'STALE_MEMBER_EPOCH')
  t.equal(commit('x', 4, 0), 'STALE_MEMBER_EPOCH')
  t.equal(commit('z', 3, 0), 'UNKNOWN_MEMBER_ID')
  t.equal(commit('', -1, 1), undefined, 'a producer that names no member is not checked')
  stage.heartbeat('y', -1)
  stage.heartbeat('x', 3)
  t.equal(commit('x', 2, 1), 'STALE_MEMBER_EPOCH', 'a partition that came back counts from its return')
})

t.test(
  'offsets expire for topics without subscribers, and from the time that the group became empty',
  async (t) => {
    const stage = new Stage(
      { a: 1, b: 1 },
      { offsetsRetentionMs: 10_000, offsetsRetentionCheckIntervalMs: 1000 },
    )
    const topics = () => stage.harness.fetchAll().map(({ name }) => name)
    stage.heartbeat('x', 0, { topics: [], regex: 'a' })
    for (const topic of ['a', 'b']) committer(stage, 'x', 2).commit(topic, 0, 5)
    stage.harness.advance(20_000)
    t.strictSame(topics(), ['a'])
    stage.heartbeat('x', -1)
    stage.harness.advance(9000)
    t.strictSame(topics(), ['a'])
    stage.harness.advance(2000)
    t.equal(stage.group, null)
  },
)

t.test('neither a group with members nor a share group expires', async (t) => {
  const consumers = new Stage({ a: 1 }, { offsetsRetentionCheckIntervalMs: 1000 })
  consumers.heartbeat('x', 0)
  consumers.harness.advance(5000)
  t.strictSame(memberIds(consumers), ['x'])
  const workers = new Stage({ a: 1 }, { offsetsRetentionCheckIntervalMs: day })
  workers.shareHeartbeat('x', 0)
  workers.harness.advance(30 * day)
  t.equal(workers.describe('share').value.phase, 'Empty')
})

t.test('members of a share group share partitions at once, and may repeat a heartbeat', async (t) => {
  const stage = new Stage({ a: 1, b: 2 })
  t.strictSame(stage.named(stage.shareHeartbeat('x', 0).value), ['a-0'])
  t.strictSame(stage.named(stage.shareHeartbeat('y', 0).value), ['a-0'])
  t.match(stage.shareHeartbeat('x', 2).value, { memberEpoch: 3, assignment: null })
  t.strictSame(stage.named(stage.shareHeartbeat('x', 2).value), ['a-0'])
  t.strictSame(stage.named(stage.shareHeartbeat('x', 3, ['b']).value), ['b-0', 'b-1'])
  stage.harness.failOver()
  const { changes } = stage.harness
  t.match(stage.shareHeartbeat('x', 4).value, { memberEpoch: 4, assignment: null })
  t.equal(stage.harness.changes, changes)
})

t.test('the limits on groups and subscriptions apply, and a rejected join leaves no group', async (t) => {
  const stage = new Stage({ a: 1 }, { groupsMax: 1 })
  const topics = Array.from({ length: 200 }, (_, at) => String(at).repeat(10_000))
  t.equal(stage.heartbeat('x', 0, { topics }).refused, 'INVALID_REQUEST')
  t.equal(stage.group, null)
  stage.heartbeat('x', 0, { groupId: 'other' })
  t.equal(stage.heartbeat('x', 0).refused, 'POLICY_VIOLATION')
  t.equal(stage.shareHeartbeat('x', 0).refused, 'POLICY_VIOLATION')
})

const protocols = [{ name: 'range', metadata: encodeSubscription({ topics: ['a'] }, 1) }]

/** A classic group whose only member owns partition 0. */
function classicGroup(migrationPolicy = 'bidirectional') {
  const stage = new Stage({ a: 2 }, { migrationPolicy })
  const { memberId } = stage.join({ memberId: '', protocols }).value
  const member = { groupId: 'g', memberId, instanceId: null, generation: 1 }
  const assignment = encodeAssignment({ assignedPartitions: [{ topic: 'a', partitions: [0] }] }, 1)
  stage.harness.ask({
    type: 'sync',
    ...member,
    protocolType: null,
    protocol: null,
    assignments: [{ memberId, assignment }],
  })
  return { stage, member }
}

t.test('the migration policy decides in which directions a group with members is converted', async (t) => {
  const outcomes = ['bidirectional', 'upgrade', 'downgrade', 'disabled'].map((migrationPolicy) => {
    const up = classicGroup(migrationPolicy).stage.heartbeat('x', 0).refused ?? 'up'
    const stage = new Stage({ a: 2 }, { migrationPolicy })
    stage.heartbeat('x', 0)
    const { refused } = stage.join({ memberId: '', protocols })
    stage.heartbeat('x', -1)
    return `${up} ${refused ?? (stage.group === null ? 'down' : 'stays')}`
  })
  t.strictSame(outcomes, [
    'up down',
    'up stays',
    'GROUP_ID_NOT_FOUND down',
    'GROUP_ID_NOT_FOUND INCONSISTENT_GROUP_PROTOCOL',
  ])
})

t.test('a group that is too large for one change is not downgraded', async (t) => {
  const stage = new Stage({ a: 1 })
  const metadata = encodeSubscription({ topics: ['a'], userData: Buffer.alloc(33 * 1024 * 1024) }, 1)
  stage.heartbeat('x', 0)
  for (const memberId of ['y', 'z']) stage.join({ memberId, protocols: [{ name: 'range', metadata }] })
  stage.heartbeat('x', -1)
  t.strictSame(memberIds(stage), ['y', 'z'])
})

t.test('a downgraded group rebalances even if its coordinator fails first', async (t) => {
  const { stage, member } = classicGroup()
  stage.heartbeat('x', 0)
  stage.heartbeat('x', -1)
  stage.harness.failOver()
  stage.harness.advance(0)
  t.equal(stage.harness.ask({ type: 'heartbeat', ...member }).refused, 'REBALANCE_IN_PROGRESS')
})

t.test('a classic member that does not join again within its rebalance timeout is removed', async (t) => {
  const { stage, member } = classicGroup()
  stage.heartbeat('x', 0)
  for (const ms of [rebalanceMs - 1, 1]) {
    t.equal(stage.harness.ask({ type: 'heartbeat', ...member }).refused, 'REBALANCE_IN_PROGRESS')
    stage.harness.advance(ms)
  }
  t.strictSame(memberIds(stage), ['x'])
})

t.test('a classic group whose metadata is not a subscription stays as it is', async (t) => {
  const stage = new Stage({ a: 1 })
  stabilize(new Client(stage.harness, 'old', { metadata: Buffer.from([0]) }))
  t.equal(stage.heartbeat('x', 0).refused, 'GROUP_ID_NOT_FOUND')
  t.equal(stage.harness.phase(), 'Stable')
})

t.test('an image has version 2 only while it has a consumer group or share group', async (t) => {
  const { stage } = classicGroup()
  const version = () => stage.harness.machine.image.encode(stage.harness.state).readInt16BE(0)
  t.equal(version(), 0)
  stage.heartbeat('x', 0)
  t.equal(version(), 2)
  stage.heartbeat('x', -1)
  t.equal(version(), 0)
})

t.test('a large image is encoded in steps, and is the state at its first step', async (t) => {
  const stage = new Stage({ a: 300 })
  for (let at = 0; at < 300; at++) stage.heartbeat(`m${at}`, 0, { canDefer: false })
  stage.updateTarget()
  const { state, machine } = stage.harness
  const atOnce = machine.image.encode(state)
  const steps = machine.image.encodeInSteps?.(state)
  t.equal(steps?.next().done, false)
  stage.heartbeat('m299', -1)
  committer(stage, 'm0', 1).commit('a', 0, 5)
  t.ok(steps && runSteps(steps).equals(atOnce))
})
