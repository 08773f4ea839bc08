import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { JoinGroup } from '../../../src/protocol/apis/join-group.ts'
import { SyncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { encodeSubscription } from '../../../src/protocol/consumer-protocol.ts'
import { whole } from '../../support/whole.ts'
import { join, stableMember, startGroups, versionsOf } from '../groups-fixture.ts'

t.test('JoinGroup and SyncGroup in every version', async (t) => {
  for (const version of versionsOf(JoinGroup)) {
    const groups = startGroups()
    await groups.ensure()
    let memberId = ''
    if (version >= 4) {
      const sentBack = await groups.ask(JoinGroup, version, join(version))
      t.equal(sentBack.errorCode, errorCode('MEMBER_ID_REQUIRED'), `v${version} is sent back with an id`)
      memberId = sentBack.memberId
    }
    const joining = groups.ask(JoinGroup, version, join(version, memberId))
    groups.advance(3000)
    const joined = await joining
    t.match(
      joined,
      whole({
        errorCode: 0,
        generationId: 1,
        protocolName: 'range',
        protocolType: version >= 7 ? 'consumer' : null,
        leader: joined.memberId,
        members: [{ memberId: joined.memberId, metadata: Buffer.from('topics') }],
      }),
    )
    t.equal(
      groups.stages[0]?.state.live.get('g')?.members.get(joined.memberId)?.rebalanceTimeoutMs,
      version >= 1 ? 30_000 : 10_000,
    )
  }
  for (const version of versionsOf(SyncGroup)) {
    const groups = startGroups()
    const memberId = await stableMember(groups)
    const synced = await groups.ask(SyncGroup, version, {
      groupId: 'g',
      generationId: 1,
      memberId,
      assignments: [],
      ...(version >= 3 ? { groupInstanceId: null } : {}),
      ...(version >= 5 ? { protocolType: 'consumer', protocolName: 'range' } : {}),
    } as never)
    t.match(synced, { errorCode: 0, assignment: Buffer.from('mine') })
    if (version >= 5) t.match(synced, { protocolType: 'consumer', protocolName: 'range' })
  }
})

t.test('refused joins and syncs can be encoded in every version', async (t) => {
  for (const version of versionsOf(JoinGroup)) {
    const groups = startGroups()
    const before = await groups.ask(JoinGroup, version, join(version))
    t.equal(before.errorCode, errorCode('COORDINATOR_NOT_AVAILABLE'), 'no topic of groups yet')
    await groups.ensure()
    const unknown = await groups.ask(JoinGroup, version, join(version, 'nobody'))
    t.match(
      unknown,
      whole({
        errorCode: errorCode('UNKNOWN_MEMBER_ID'),
        memberId: 'nobody',
        generationId: -1,
        members: [],
      }),
    )
    const unnamed = await groups.ask(JoinGroup, version, join(version, '', { groupId: '' }))
    t.equal(unnamed.errorCode, errorCode('INVALID_GROUP_ID'))
    const short = await groups.ask(JoinGroup, version, join(version, '', { sessionTimeoutMs: 1 }))
    t.equal(short.errorCode, errorCode('INVALID_SESSION_TIMEOUT'))
  }
  const groups = startGroups()
  const memberId = await stableMember(groups)
  const sync = (version: number, more: object) =>
    groups.ask(SyncGroup, version, {
      groupId: 'g',
      generationId: 1,
      memberId,
      assignments: [],
      ...more,
    } as never)
  const nameless = await sync(5, { groupInstanceId: null, protocolType: 'consumer', protocolName: null })
  t.equal(nameless.errorCode, errorCode('INCONSISTENT_GROUP_PROTOCOL'), 'version 5 names the protocol')
  t.equal((await sync(0, { generationId: 9 })).errorCode, errorCode('ILLEGAL_GENERATION'))
})

t.test('a member id fits into a string of the protocol, however long the client id is', async (t) => {
  const groups = startGroups()
  await groups.ensure()
  const long = { groupInstanceId: 'i'.repeat(32_000) }
  const joining = groups.ask(JoinGroup, 9, join(9, '', long))
  groups.advance(3000)
  t.equal((await joining).errorCode, 0)
})

t.test('a member id that is shortened inside a surrogate pair still identifies its member', async (t) => {
  const groups = startGroups()
  await groups.ensure()
  const joining = groups.ask(JoinGroup, 9, join(9, '', { groupInstanceId: '😀'.repeat(200) }))
  groups.advance(3000)
  const { memberId } = await joining
  t.ok(groups.stages[0]?.state.live.get('g')?.members.has(memberId))
})

t.test('the subscriptions of a member together have at most a million entries', async (t) => {
  const groups = startGroups()
  await groups.ensure()
  const ownedPartitions = [{ topic: 't', partitions: Array.from({ length: 600_000 }, (_, index) => index) }]
  const large = encodeSubscription({ topics: ['t'], ownedPartitions }, 1)
  const errorOf = async (...subscriptions: Buffer[]) => {
    const protocols = subscriptions.map((metadata, index) => ({ name: `assignor-${index}`, metadata }))
    return (await groups.ask(JoinGroup, 5, { ...join(5), protocols })).errorCode
  }
  const sentBack = errorCode('MEMBER_ID_REQUIRED')
  t.equal(await errorOf(large), sentBack)
  t.equal(await errorOf(Buffer.alloc(2_000_000, 0xff)), sentBack, 'a format of its own')
  t.equal(await errorOf(large, large), errorCode('INVALID_REQUEST'))
})
