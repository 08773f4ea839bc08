/** Subscriptions as the clients of other libraries encode them. */
import t from 'tap'
import { cooperativeSticky, sticky } from '../../../client/consumer/sticky-assignor.ts'
import { decodeMemberInfo, encodeSubscriptionFor } from '../../../client/consumer/subscription.ts'
import { whole } from '../../support/whole.ts'

t.test('previous assignments in the encodings of all clients', async (t) => {
  const now = {
    owned: [
      { topic: 'a', partition: 1 },
      { topic: 'a', partition: 2 },
    ],
    generationId: 7,
  }
  for (const assignor of [sticky, cooperativeSticky]) {
    const metadata = encodeSubscriptionFor(assignor, ['a', 'b'], now)
    const read = decodeMemberInfo(assignor, { memberId: 'x', groupInstanceId: null, metadata })
    t.same(read, { memberId: 'x', groupInstanceId: null, topics: ['a', 'b'], ...now }, assignor.name)
  }
  const read = (assignor: typeof sticky, hex: string) =>
    decodeMemberInfo(assignor, {
      memberId: 'x',
      groupInstanceId: null,
      metadata: Buffer.from(hex.replaceAll(' ', ''), 'hex'),
    })
  const [topics, previous] = ['00000001 0001 61', '00000001 0001 61 00000002 00000001 00000002']
  t.same(
    read(sticky, `0000 ${topics} 00000013 ${previous}`),
    { memberId: 'x', groupInstanceId: null, topics: ['a'], owned: now.owned, generationId: -1 },
    'sticky before it had generations: Java 2.2',
  )
  t.match(
    read(sticky, `0000 ${topics} 00000017 ${previous} 00000007`),
    whole(now),
    'sticky: Java 2.3, kafka-python',
  )
  t.match(
    read(cooperativeSticky, `0001 ${topics} 00000004 00000007 ${previous}`),
    whole(now),
    'cooperative: Java 2.4',
  )
  t.match(
    read(cooperativeSticky, `0001 ${topics} 00000017 ${previous} 00000007 ${previous}`),
    whole(now),
    'cooperative: librdkafka',
  )
  t.match(
    read(sticky, `0000 ${topics} 00000003 ffffff`),
    whole({ owned: [], generationId: -1 }),
    'invalid user data are ignored',
  )
})
