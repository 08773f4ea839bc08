// @slow
/**
 * Requests about transactions with changed, missing and repeated bytes: the broker answers or closes the
 * connection, and goes on.
 */

import t from 'tap'
import { AddOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { EndTxn } from '../../../src/protocol/apis/end-txn.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { ListTransactions } from '../../../src/protocol/apis/list-transactions.ts'
import { WriteTxnMarkers } from '../../../src/protocol/apis/write-txn-markers.ts'
import type { AnyApi } from '../../../src/protocol/notation.ts'
import { frameOf } from '../../server/fixture.ts'
import fc from '../../support/fast-check.ts'
import { Node } from '../../support/node.ts'
import { TransactionalProducer } from './producer.ts'

const producer = { transactionalId: 'tx', producerId: -1, producerEpoch: 0 }
const topics = [{ name: 'events', partitions: [0, 1] }]
const marked = [{ name: 'events', partitionIndexes: [0, 1] }]

const requests: readonly (readonly [AnyApi, (version: number) => object])[] = [
  [InitProducerId, () => ({ transactionalId: 'tx', transactionTimeoutMs: 60_000 })],
  [
    AddPartitionsToTxn,
    (version) =>
      version < 4
        ? {
            v3AndBelowTransactionalId: 'tx',
            v3AndBelowProducerId: 0,
            v3AndBelowProducerEpoch: 0,
            v3AndBelowTopics: topics,
          }
        : { transactions: [{ ...producer, verifyOnly: false, topics }] },
  ],
  [AddOffsetsToTxn, () => ({ ...producer, groupId: 'g' })],
  [EndTxn, () => ({ ...producer, committed: true })],
  [
    WriteTxnMarkers,
    () => ({
      markers: [
        {
          producerId: producer.producerId,
          producerEpoch: 0,
          transactionResult: false,
          topics: marked,
          coordinatorEpoch: 0,
        },
      ],
    }),
  ],
  [DescribeTransactions, () => ({ transactionalIds: ['tx'] })],
  [ListTransactions, () => ({ stateFilters: ['Ongoing'], producerIdFilters: [producer.producerId] })],
]

for (const [api, request] of requests) {
  t.test(api.name, async (t) => {
    const node = await Node.start(t)
    await node.createTopic('events', 2)
    await node.createTopic('others')
    const first = new TransactionalProducer(node, 2)
    await first.findCoordinator()
    t.equal(await first.init(), 'NONE')
    producer.producerId = first.producerId
    t.equal(await first.produce('events', ['a']), 'NONE')
    const damage = fc.record({
      version: fc.integer({ min: api.min, max: api.max }),
      bytes: fc.array(fc.tuple(fc.nat(100), fc.constantFrom(0, 1, 0x7f, 0x80, 0xff)), { maxLength: 4 }),
      cut: fc.option(fc.nat(100)),
    })
    let answered = 0
    const property = fc.property(damage, async ({ version, bytes, cut }) => {
      const whole = frameOf(api, version, request(version) as never, 1)
      // The first bytes are the size and select the API.
      for (const [at, byte] of bytes) if (12 + at < whole.length) whole[12 + at] = byte
      const frame = cut === null ? whole : whole.subarray(0, Math.max(13, cut))
      frame.writeInt32BE(frame.length - 4, 0)
      const { frames } = await node.connect()
      frames.write(frame)
      if ((await node.inTime(frames.frame())) !== null) answered++
    })
    await fc.assert(property, { numRuns: 150 })
    t.ok(answered > 0, `${answered} answers`)
    t.same(node.eventNames('error'), [])
    await node.clock.advance(1000)
    // A damaged marker may have fenced any producer in the partitions of `events`.
    const next = new TransactionalProducer(node, 2, 'next')
    t.equal(await node.inTime(next.init()), 'NONE')
    t.equal(await node.inTime(next.produce('others', ['b'])), 'NONE')
    t.equal(await node.inTime(next.end(true)), 'NONE')
    await node.restart()
    t.equal(await node.inTime(next.init()), 'NONE', 'what was stored can be read')
  })
}
