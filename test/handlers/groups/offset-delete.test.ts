import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { OffsetDelete } from '../../../src/protocol/apis/offset-delete.ts'
import { stableMember, startGroups } from '../groups-fixture.ts'

t.test('OffsetDelete', async (t) => {
  const groups = startGroups()
  await groups.ensure()
  const remove = (groupId: string, ...topics: string[]) =>
    groups.ask(OffsetDelete, 0, {
      groupId,
      topics: topics.map((name) => ({ name, partitions: [{ partitionIndex: 0 }, { partitionIndex: 3 }] })),
    })
  t.equal((await remove('none', 'missing')).errorCode, errorCode('GROUP_ID_NOT_FOUND'))
  t.equal((await remove('none', 'events')).errorCode, errorCode('GROUP_ID_NOT_FOUND'))
  await stableMember(groups)
  const { topics } = await remove('g', 'events', 'missing')
  const unknown = errorCode('UNKNOWN_TOPIC_OR_PARTITION')
  t.strictSame(
    topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode)),
    [
      [errorCode('GROUP_SUBSCRIBED_TO_TOPIC'), unknown],
      [unknown, unknown],
    ],
  )
})
