// @slow
/** The limits on members, with the part of one coordinator in a broker with 1 GiB. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { heapShares } from '../../../src/config/heap-shares.ts'
import { StateLimits } from '../../../src/executor/state-limits.ts'
import type { JoinCommand } from '../../../src/machines/groups/commands.ts'
import { measureOffsets } from '../../../src/machines/groups/footprint.ts'
import type { GroupClient } from '../../../src/machines/groups/group.ts'
import { measureMembers } from '../../../src/machines/groups/member-footprint.ts'
import { encodeSubscription } from '../../../src/protocol/consumer-protocol.ts'
import { Client, type GroupsHarness, stabilize } from './harness.ts'
import { Stage } from './modern/stage.ts'

const partBytes = (2 ** 29 * heapShares['group members']) / 4
const namesOf = (length: number, prefix = 'prod.orders.events.topic-') =>
  Array.from({ length }, (_, n) => `${prefix}${1000 + n}`)
const topics = namesOf(200)

function limitedStage(bytesMax: number, partitions = 1): Stage {
  const catalog = Object.fromEntries(topics.map((name) => [name, partitions]))
  const stage = new Stage(catalog, { groupInitialRebalanceDelayMs: 1 })
  stage.harness.limits = new StateLimits(() => bytesMax)
  return stage
}

/** Offers two protocols, as Java and librdkafka do, with user data of its own. */
function classic(harness: GroupsHarness, n: number, groupId = 'g', subscribed = topics): Client {
  const metadata = encodeSubscription({ topics: subscribed, userData: Buffer.from(`${n}`.padEnd(20)) }, 3)
  return new Client(harness, `member-${10_000 + n}`, { groupId, metadata, protocols: ['range', 'sticky'] })
}

/** Adds members until one is refused, and returns the others and the reason. */
function fill(create: (n: number) => Client) {
  const admitted: Client[] = []
  for (let n = 0; n < 1000; n++) {
    const client = create(n)
    const { refused, detail } = client.join()
    if (refused !== undefined) return { admitted, refused, detail }
    admitted.push(client)
  }
  throw new Error('no member was refused')
}

function assign(leader: Client, bytes: number) {
  const assignments = leader.roster.map(({ memberId }) => ({ memberId, assignment: Buffer.alloc(bytes) }))
  const { groupId, memberId, generation } = leader
  const unnamed = { instanceId: null, protocolType: null, protocol: null }
  return leader.harness.ask({ type: 'sync', groupId, memberId, generation, ...unnamed, assignments })
}

/** Completes the join phase, and returns the group's leader. */
function elect(clients: readonly Client[]): Client {
  const joins = clients.map((client) => ({ client, call: client.join() }))
  clients[0]?.harness.advance(5)
  for (const { client, call } of joins) client.accept(call)
  const leader = clients.find(({ isLeader }) => isLeader)
  if (leader === undefined) throw new Error('the group has no leader')
  return leader
}

const memberIds = namesOf(400, 'member-')
const wideGroups = {
  classic: ({ harness }) => elect(memberIds.map((_, n) => classic(harness, n))).sync().value,
  consumer: (stage) => memberIds.map((id) => stage.heartbeat(id, 0, { topics, canDefer: false }).value),
  share: (stage) => memberIds.slice(0, 100).map((id) => stage.shareHeartbeat(id, 0, topics).value),
  mixed: (stage) => [
    elect(memberIds.map((_, n) => classic(stage.harness, n))).roster,
    stage.heartbeat('first', 0, { topics }).value,
  ],
} satisfies Record<string, (stage: Stage) => unknown>

for (const [type, form] of Object.entries(wideGroups)) {
  t.test(`the subscription of a ${type} group counts once, on the leader and on a follower`, async (t) => {
    const stage = limitedStage(partBytes)
    form(stage)
    for (const state of [stage.harness.state, stage.harness.replica]) {
      const bytes = measureMembers(state)
      t.ok(bytes > 100_000 && bytes < 1_600_000, `${bytes} bytes`)
    }
    stage.harness.checkReplica()
  })
}

t.test('a classic group at its limit syncs, replaces members, and leaves room for others', async (t) => {
  const { harness } = limitedStage(400_000)
  const { admitted, ...refusal } = fill((n) => classic(harness, n))
  t.match(refusal, { refused: 'POLICY_VIOLATION', detail: /group "g" .* the limit for one group/ })
  t.equal(assign(elect(admitted), 8000).refused, undefined, 'assignments above the whole part')
  const staying = admitted.slice(30)
  for (const client of admitted.slice(0, 30)) client.leave()
  const replacements = fill((n) => classic(harness, 1000 + n)).admitted
  t.equal(replacements.length, 30)
  t.equal(assign(elect([...replacements, ...staying]), 8000).refused, undefined)
  for (let n = 0; n < 20; n++) stabilize(classic(harness, n, `small-${n}`, ['other']))
})

t.test('a consumer group with many partitions keeps neither its own members nor others out', async (t) => {
  const stage = limitedStage(400_000, 30)
  for (const id of namesOf(5, 'member-')) t.equal(stage.heartbeat(id, 0, { topics }).refused, undefined)
  t.ok(measureMembers(stage.harness.state) > 1.5 * 400_000)
  for (let n = 0; n < 20; n++) stabilize(classic(stage.harness, n, `small-${n}`, ['other']))
})

t.test('small groups have a reserve beside large ones, and a leave frees its place at once', async (t) => {
  const { harness } = limitedStage(400_000)
  for (const groupId of ['a', 'b', 'c']) fill((n) => classic(harness, n, groupId, ['other']))
  const small = (n: number) => classic(harness, n, `small-${1000 + n}`, ['other'])
  const { admitted, detail } = fill(small)
  t.ok(admitted.length >= 20, `${admitted.length} small groups`)
  t.match(detail, /their share of this broker's heap/)
  const leader = elect(admitted.slice(0, 1))
  t.equal(leader.sync().refused, undefined)
  t.equal(small(900).join().refused, 'POLICY_VIOLATION')
  leader.leave()
  t.equal(small(900).join().refused, undefined)
})

t.test('an admitted group syncs as much as it has joined with, whatever others have assigned', async (t) => {
  const { harness } = limitedStage(400_000)
  const { admitted } = fill((n) => classic(harness, n))
  const leader = elect(admitted)
  const greedy = namesOf(12).map((groupId, n) => elect([classic(harness, n, groupId, ['other'])]))
  const refusals = greedy.map((other, n) => assign(other, 2_400_000 >> (n / 2)).refused)
  t.strictSame(new Set(refusals), new Set(['POLICY_VIOLATION', undefined]))
  t.equal(assign(leader, 2 * (leader.traits.metadata?.length ?? 0)).refused, undefined)
})

const joins = {
  'classic members': ({ harness }, groupId, client) => harness.ask(classicJoin(groupId, client, false)),
  'pending ids': ({ harness }, groupId, client) => harness.ask(classicJoin(groupId, client, true)),
  'consumer members': (stage, groupId, client) => stage.heartbeat('member', 0, { groupId, ...client }),
} satisfies Record<string, (stage: Stage, groupId: string, client: GroupClient) => unknown>

function classicJoin(groupId: string, client: GroupClient, canBeSentBack: boolean): JoinCommand {
  return {
    ...{ type: 'join', groupId, ...client, memberId: '', instanceId: null, freshMemberId: 'member' },
    ...{ sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000, canBeSentBack, canSkipAssignment: false },
    protocolType: 'custom',
    protocols: [{ name: 'custom', metadata: Buffer.alloc(0) }],
  }
}

for (const [name, join] of Object.entries(joins)) {
  t.test(`a client with ${name} in very many groups locks out only itself`, async (t) => {
    const stage = limitedStage(200_000)
    const flood = (clientOf: (n: number) => GroupClient) => {
      for (let n = 0; n < 300; n++) {
        const client = clientOf(n)
        const { detail } = join(stage, `${client.clientHost} ${client.clientId} ${n}`, client)
        if (detail !== undefined) return { groups: n, detail }
      }
      throw new Error('no group was refused')
    }
    const first = flood(() => ({ clientId: 'leak', clientHost: '/10.0.0.1' }))
    t.match(first.detail, /client "leak" at \/10.0.0.1 .* the limit for one client/)
    const sameAddress = flood((n) => ({ clientId: `leak-${n}`, clientHost: '/10.0.0.1' }))
    t.ok(sameAddress.groups > first.groups / 4, 'other ids get the rest of the part')
    const others = flood((n) => ({ clientId: `app-${n}`, clientHost: '/10.0.0.2' }))
    t.ok(others.groups > first.groups / 4, 'other addresses get the reserve')
  })
}

t.test('assignments are bounded', async (t) => {
  const { harness } = limitedStage(400_000)
  const leader = elect([classic(harness, 0)])
  t.equal(assign(leader, 2_500_000).refused, 'POLICY_VIOLATION')
  t.equal(assign(leader, 2_000_000).refused, undefined)
})

t.test('a classic group stays small enough to be stored, whatever the heap', async (t) => {
  const { harness } = limitedStage(Number.POSITIVE_INFINITY)
  const metadata = Buffer.alloc(2 ** 22)
  const { admitted, detail } = fill((n) => new Client(harness, `${n}`, { metadata, version: 3 }))
  t.match({ members: admitted.length, detail }, { members: 12, detail: /bytes of metadata/ })
})

t.test('memory.md says how many ordinary groups fit', async (t) => {
  const page = readFileSync(new URL('../../../docs/reference/memory.md', import.meta.url), 'utf8')
  const subscribed = topics.slice(0, 3)
  function ordinary(protocol: string, members: number) {
    const stage = limitedStage(partBytes, 6)
    const { harness } = stage
    const ids = namesOf(members, 'member-')
    if (protocol === 'classic') elect(ids.map((_, n) => classic(harness, n, 'g', subscribed))).sync()
    else for (const id of ids) stage.heartbeat(id, 0, { topics: subscribed })
    const { live, groups } = harness.state
    const memberId = live.get('g')?.leader ?? ids[0]
    const generation =
      live.get('g')?.generation ?? groups.get('g')?.modern?.members.get(ids[0] ?? '')?.progress.epoch
    const committer = Object.assign(new Client(harness, 'committer'), { memberId, generation })
    for (const topic of subscribed) for (let index = 0; index < 6; index++) committer.commit(topic, index, 1)
    return harness.state
  }
  for (const [row, members, measure, kind] of [
    ['running, with one member', 1, measureMembers, 'group members'],
    ['running, with three members', 3, measureMembers, 'group members'],
    ['with offsets, running or not', 1, measureOffsets, 'committed offsets'],
  ] as const) {
    const [, , ...counts] =
      page
        .split('\n')
        .find((line) => line.startsWith(`| ${row} |`))
        ?.split('|') ?? []
    for (const [column, protocol] of ['classic', 'consumer'].entries()) {
      const bytes = Number(counts[column]?.replace(',', '')) * measure(ordinary(protocol, members))
      const ratio = bytes / (2 ** 29 * heapShares[kind])
      t.ok(ratio > 0.75 && ratio <= 1, `${protocol} groups ${row} fill ${ratio} of their share`)
    }
  }
})
