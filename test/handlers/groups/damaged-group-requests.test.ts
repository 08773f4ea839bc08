// @slow
import t from 'tap'
import { Malformed } from '../../../src/base/bytes.ts'
import { DeleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { DescribeGroups } from '../../../src/protocol/apis/describe-groups.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { JoinGroup } from '../../../src/protocol/apis/join-group.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { OffsetDelete } from '../../../src/protocol/apis/offset-delete.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { SyncGroup } from '../../../src/protocol/apis/sync-group.ts'
import type { AnyApi } from '../../../src/protocol/notation.ts'
import { frameOf } from '../../server/fixture.ts'
import fc from '../../support/fast-check.ts'
import { join, startGroups, versionsOf } from '../groups-fixture.ts'

t.test('damaged requests get a response or are malformed, and leave the coordinator intact', async (t) => {
  const member = { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: 'i' }
  const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'x' }]
  const requests: readonly (readonly [AnyApi, object])[] = [
    [FindCoordinator, { key: 'g', keyType: 0, coordinatorKeys: ['g'] }],
    [JoinGroup, join(9)],
    [SyncGroup, { ...member, protocolType: 'consumer', protocolName: 'range', assignments: [] }],
    [Heartbeat, member],
    [LeaveGroup, { groupId: 'g', memberId: 'm', members: [{ memberId: 'm', groupInstanceId: 'i' }] }],
    [OffsetCommit, { groupId: 'g', memberId: '', topics: [{ name: 'events', partitions }] }],
    [OffsetFetch, { groupId: 'g', topics: [], groups: [{ groupId: 'g', topics: null }] }],
    [OffsetDelete, { groupId: 'g', topics: [{ name: 'events', partitions: [{ partitionIndex: 0 }] }] }],
    [DescribeGroups, { groups: ['g'] }],
    [ListGroups, {}],
    [DeleteGroups, { groupsNames: ['g'] }],
  ]
  for (const [api, request] of requests) {
    const groups = startGroups()
    await groups.ensure()
    const damage = fc.record({
      version: fc.constantFrom(...versionsOf(api)),
      bytes: fc.array(fc.tuple(fc.nat(200), fc.constantFrom(0, 1, 0x7f, 0x80, 0xff)), { maxLength: 4 }),
      cut: fc.option(fc.nat(200)),
    })
    let answered = 0
    const property = fc.property(damage, async ({ version, bytes, cut }) => {
      const frame = Buffer.from(
        frameOf(api, version, forVersion(api, version, request) as never, 1).subarray(4),
      )
      // The first eight bytes select the API: test/server covers those.
      for (const [at, byte] of bytes) if (8 + at < frame.length) frame[8 + at] = byte
      try {
        const answer = groups.send(frame.subarray(0, cut === null ? frame.length : Math.max(9, cut)))
        // Ends the waits of all members.
        groups.advance(10_000_000)
        await answer
        answered++
      } catch (error) {
        if (!(error instanceof Malformed)) throw error
      }
    })
    await fc.assert(property, { numRuns: 200 })
    t.ok(answered > 0, `${api.name}: ${answered} answers`)
    for (const stage of groups.stages) stage.checkReplica()
  }
})

/** The request without the fields that the version lacks. */
function forVersion(api: AnyApi, version: number, request: object): object {
  const lacks: { readonly [name: string]: readonly string[] } = {
    FindCoordinator: version < 4 ? ['coordinatorKeys', ...(version < 1 ? ['keyType'] : [])] : ['key'],
    JoinGroup: version < 5 ? ['groupInstanceId'] : [],
    SyncGroup: version < 3 ? ['groupInstanceId'] : [],
    Heartbeat: version < 3 ? ['groupInstanceId'] : [],
    LeaveGroup: version < 3 ? ['members'] : ['memberId'],
    OffsetFetch: version < 8 ? ['groups'] : ['groupId', 'topics'],
  }
  const without = lacks[api.name] ?? []
  return Object.fromEntries(Object.entries(request).filter(([field]) => !without.includes(field)))
}
