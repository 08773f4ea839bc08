/** The cases of Kafka's TransactionCoordinatorTest (4.3.1), and failures of the coordinator. */
import t from 'tap'
import { whole } from '../../support/whole.ts'
import { TransactionalClient, TransactionsHarness } from './harness.ts'

const epochMax = 32_767

function start(transactionVersion: 0 | 2, settings = {}) {
  const harness = new TransactionsHarness(settings)
  return { harness, client: new TransactionalClient(harness, transactionVersion) }
}

for (const version of [0, 2] as const) {
  t.test(`transaction.version ${version}: commit and abort`, async (t) => {
    const { harness, client } = start(version)
    t.equal(client.init(), '1000/0')
    t.equal(client.add(0, 1), 'NONE')
    const { startMs } = harness.transaction()
    harness.advance(10)
    t.equal(client.add(1, 2), 'NONE')
    t.same([...(harness.transaction().partitions.get('events') ?? [])], [0, 1, 2])
    t.same(client.verify(0, 3), ['NONE', 'TRANSACTION_ABORTABLE'])
    t.equal(client.end(true), version === 0 ? '1000/0' : '1000/1')
    t.match(harness.transaction(), { phase: 'PrepareCommit', startMs })
    t.equal(client.add(0), 'CONCURRENT_TRANSACTIONS')
    t.ok(harness.complete())
    t.notOk(harness.complete(), 'repeating it changes nothing')
    t.match(harness.transaction(), { phase: 'CompleteCommit' })
    t.equal(harness.transaction()?.partitions.size, 0)
    t.equal(client.add(5), 'NONE')
    t.equal(client.end(false), version === 0 ? '1000/0' : '1000/2')
    t.equal(harness.transaction().phase, 'PrepareAbort')
    t.equal(client.init(), 'CONCURRENT_TRANSACTIONS')
    harness.complete()
    t.equal(harness.transaction().phase, 'CompleteAbort')
    t.equal(client.init(), version === 0 ? '1000/1' : '1000/3')
  })

  t.test(`transaction.version ${version}: a new producer fences the one before and aborts`, async (t) => {
    const { harness, client: zombie } = start(version)
    zombie.init()
    zombie.add(0)
    const client = new TransactionalClient(harness, version)
    t.equal(client.init(), 'CONCURRENT_TRANSACTIONS')
    t.equal(harness.transaction().phase, 'PrepareAbort')
    t.equal(zombie.end(true), version === 0 ? 'PRODUCER_FENCED' : 'INVALID_TXN_STATE')
    harness.complete()
    t.equal(client.init(), '1000/2', 'the aborted transaction has had an epoch of its own')
    t.equal(zombie.add(0), 'PRODUCER_FENCED')
    t.equal(zombie.verify(0), 'PRODUCER_FENCED')
    t.equal(zombie.end(false), 'PRODUCER_FENCED')
    t.equal(zombie.init({ isContinued: true }), 'PRODUCER_FENCED')
    t.equal(client.add(0), 'NONE')
  })

  t.test(`transaction.version ${version}: a zombie does not abort its successor's transaction`, async (t) => {
    const { harness, client: zombie } = start(version)
    zombie.init()
    const client = new TransactionalClient(harness, version)
    client.init()
    client.add(0)
    t.equal(zombie.init({ isContinued: true }), 'PRODUCER_FENCED')
    t.equal(client.end(true), version === 0 ? '1000/1' : '1000/2')
  })

  t.test(`transaction.version ${version}: a transaction that takes too long is aborted`, async (t) => {
    const { harness, client } = start(version)
    client.init({ timeoutMs: 1000 })
    client.add(0)
    harness.advance(999)
    t.equal(client.add(1), 'NONE')
    t.equal(harness.transaction().phase, 'Ongoing', 'further partitions do not extend it')
    harness.advance(1)
    t.equal(harness.transaction().phase, 'PrepareAbort')
    t.equal(client.end(true), version === 0 ? 'PRODUCER_FENCED' : 'INVALID_TXN_STATE')
    harness.complete()
    t.equal(client.add(0), 'PRODUCER_FENCED')
    t.equal(harness.transaction().partitions.size, 0)
    t.equal(client.init({ isContinued: true }), '1000/1', 'and its producer goes on')
    t.equal(client.add(0), 'NONE')
  })

  t.test(`transaction.version ${version}: another coordinator goes on`, async (t) => {
    const { harness, client } = start(version)
    client.init({ timeoutMs: 1000 })
    client.add(0)
    harness.advance(600)
    harness.failOver()
    t.equal(client.add(1), 'NONE')
    client.end(true, { isLost: true })
    harness.failOver()
    t.match(harness.transaction(), { phase: 'PrepareCommit' })
    t.equal(client.end(true), 'CONCURRENT_TRANSACTIONS', 'the client repeats its request')
    harness.complete()
    t.equal(client.end(true), version === 0 ? '1000/0' : '1000/1')
    client.add(2)
    harness.advance(600)
    harness.failOver()
    harness.advance(399)
    t.equal(harness.transaction().phase, 'Ongoing')
    harness.advance(1)
    t.equal(harness.transaction().phase, 'PrepareAbort', 'the timeout goes on, too')
  })
}

t.test('a description does not show partitions that are added after it', async (t) => {
  const { harness, client } = start(2)
  client.init()
  client.add(0)
  const described = harness.ask<'describeTransaction'>({ type: 'describeTransaction', transactionalId: 'tx' })
  client.add(1)
  t.strictSame(typeof described === 'object' && described.partitions, new Map([['events', new Set([0])]]))
})

t.test('InitProducerId checks what it is asked', async (t) => {
  const { harness, client } = start(0, { transactionsMax: 1 })
  t.equal(client.init({ timeoutMs: 0 }), 'INVALID_TRANSACTION_TIMEOUT')
  t.equal(client.init({ timeoutMs: 900_001 }), 'INVALID_TRANSACTION_TIMEOUT')
  t.equal(client.add(0), 'INVALID_PRODUCER_ID_MAPPING')
  t.equal(client.end(true), 'INVALID_PRODUCER_ID_MAPPING')
  t.equal(client.init(), '1000/0')
  client.add(0)
  t.equal(new TransactionalClient(harness, 0, 'more').init(), 'POLICY_VIOLATION', 'no id is idle')
  client.producerId = 7
  t.equal(client.add(0), 'INVALID_PRODUCER_ID_MAPPING')
  t.equal(client.end(true), 'INVALID_PRODUCER_ID_MAPPING')
  t.equal(client.init({ isContinued: true }), 'PRODUCER_FENCED')
})

t.test('a producer continues after an error, and may repeat that request (KIP-360)', async (t) => {
  const { client } = start(0)
  client.init()
  t.equal(client.init({ isContinued: true }), '1000/1')
  client.producerEpoch = 0
  t.equal(client.init({ isContinued: true }), '1000/1', 'repeated')
  t.equal(client.init({ isContinued: true }), '1000/2')
  client.producerEpoch = 0
  t.equal(client.init({ isContinued: true }), 'PRODUCER_FENCED')
  t.equal(client.init(), '1000/3')
  client.producerEpoch = 2
  t.equal(
    client.init({ isContinued: true }),
    'PRODUCER_FENCED',
    'after a new producer there is no repetition',
  )
})

t.test('a delayed InitProducerId does not abort the transaction that has followed it', async (t) => {
  const { harness, client } = start(0)
  client.init()
  client.init({ isContinued: true })
  client.add(0)
  client.producerEpoch = 0
  t.equal(client.init({ isContinued: true }), 'PRODUCER_FENCED')
  t.equal(harness.transaction().phase, 'Ongoing')
})

t.test("a zombie's EndTxn is no repetition of a successor that keeps its epoch", async (t) => {
  for (const isCommit of [true, false]) {
    const { harness, client: zombie } = start(2)
    zombie.init()
    const client = new TransactionalClient(harness, 0)
    client.init()
    client.add(0)
    client.end(isCommit)
    harness.complete()
    t.equal(zombie.end(isCommit), 'PRODUCER_FENCED')
  }
})

t.test('the answers to EndTxn without an open transaction', async (t) => {
  const outcomes = (
    version: 0 | 2,
    last: 'Empty' | 'CompleteCommit' | 'CompleteAbort',
    isRepeated: boolean,
  ) =>
    [false, true].map((isCommit) => {
      const { harness, client } = start(version)
      client.init()
      const before = { ...client }
      if (last !== 'Empty') {
        client.add(0)
        Object.assign(before, { producerEpoch: client.producerEpoch })
        client.end(last === 'CompleteCommit')
        harness.complete()
      }
      if (isRepeated)
        client.producerEpoch = last === 'Empty' ? client.producerEpoch - 1 : before.producerEpoch
      return client.end(isCommit)
    })
  const invalid = 'INVALID_TXN_STATE'
  t.same(outcomes(0, 'Empty', false), [invalid, invalid])
  t.same(outcomes(0, 'CompleteAbort', false), ['1000/0', invalid])
  t.same(outcomes(0, 'CompleteCommit', false), [invalid, '1000/0'])
  t.same(outcomes(2, 'Empty', false), ['1000/1', invalid])
  t.same(outcomes(2, 'Empty', true), ['PRODUCER_FENCED', 'PRODUCER_FENCED'])
  t.same(outcomes(2, 'CompleteAbort', false), ['1000/2', invalid])
  t.same(outcomes(2, 'CompleteAbort', true), ['1000/1', invalid])
  t.same(outcomes(2, 'CompleteCommit', false), ['1000/2', invalid])
  t.same(outcomes(2, 'CompleteCommit', true), [invalid, '1000/1'])
})

t.test('a late EndTxn does not end the next transaction', async (t) => {
  const { harness, client } = start(2)
  client.init()
  client.add(0)
  const late = Object.assign(new TransactionalClient(harness, 2), {
    producerId: client.producerId,
    producerEpoch: client.producerEpoch,
  })
  client.end(true)
  harness.complete()
  client.add(1)
  for (const isCommit of [true, false]) t.equal(late.end(isCommit), 'PRODUCER_FENCED')
  t.equal(harness.transaction().phase, 'Ongoing')
})

t.test('the next transaction may end before the markers of the one before are written', async (t) => {
  for (const isCommit of [true, false]) {
    const { harness, client } = start(2)
    client.init()
    client.add(0)
    client.end(isCommit)
    t.equal(client.end(false), 'CONCURRENT_TRANSACTIONS', 'it has sent nothing')
    t.equal(client.end(true), 'CONCURRENT_TRANSACTIONS')
    harness.complete()
    t.equal(client.end(true), 'INVALID_TXN_STATE')
    t.equal(client.end(false), '1000/2')
  }
})

t.test('when the epochs are used up, the producer gets a new id', async (t) => {
  const exhausted = (version: 0 | 2) => {
    const epoch = epochMax - 1
    const started = start(version)
    started.client.init()
    started.harness.setEpoch(epoch)
    started.client.producerEpoch = epoch
    return started
  }
  t.test('InitProducerId', async (t) => {
    t.equal(exhausted(0).client.init(), '1001/0')
    const { client } = exhausted(0)
    t.equal(client.init({ isContinued: true }), '1001/0')
    for (const attempt of ['second', 'third']) {
      Object.assign(client, { producerId: 1000, producerEpoch: epochMax - 1 })
      t.equal(client.init({ isContinued: true }), '1001/0', attempt)
    }
  })
  t.test('EndTxn', async (t) => {
    const { harness, client } = exhausted(2)
    client.add(0)
    t.equal(client.end(true, { isLost: true }), '1001/0')
    t.match(
      harness.transaction(),
      { producerId: 1000, producerEpoch: epochMax },
      'the markers have the last epoch',
    )
    t.equal(client.end(true), 'CONCURRENT_TRANSACTIONS')
    const next = new TransactionalClient(harness, 2)
    Object.assign(next, { producerId: 1001, producerEpoch: 0 })
    t.equal(next.add(0), 'CONCURRENT_TRANSACTIONS', 'the client has its new id already')
    t.equal(next.end(false), 'CONCURRENT_TRANSACTIONS')
    t.equal(next.init({ isContinued: true }), 'CONCURRENT_TRANSACTIONS')
    harness.complete()
    t.equal(client.end(false, { isLost: true }), 'INVALID_TXN_STATE')
    t.equal(client.end(true), '1001/0', 'repeated')
    t.equal(client.add(0), 'NONE')
  })
  t.test('a fence', async (t) => {
    const { harness, client } = exhausted(2)
    client.add(0)
    t.equal(client.init(), 'CONCURRENT_TRANSACTIONS')
    t.match(harness.transaction(), { phase: 'PrepareAbort', producerEpoch: epochMax })
    harness.complete()
    client.producerEpoch = 5
    t.equal(client.init({ isContinued: true }), 'PRODUCER_FENCED', 'a zombie does not get the new id')
    t.equal(client.init(), '1001/0')
  })
  t.test('a fence of a producer that goes on', async (t) => {
    const { harness, client } = exhausted(2)
    client.add(0)
    t.equal(client.init({ isContinued: true }), 'CONCURRENT_TRANSACTIONS')
    harness.complete()
    t.equal(client.end(false), 'PRODUCER_FENCED')
    const { producerId, producerEpoch } = client
    t.equal(client.init({ isContinued: true }), '1001/0')
    Object.assign(client, { producerId, producerEpoch })
    t.equal(client.init({ isContinued: true }), '1001/0', 'repeated')
  })
})

t.test('idle transactional ids expire, others do not', async (t) => {
  const { harness, client } = start(2, { expirationMs: 10_000_000 })
  const first = new TransactionalClient(harness, 2, 'first')
  first.init()
  for (let n = 0; n < 250; n++) new TransactionalClient(harness, 2, `idle-${n}`).init()
  client.init()
  client.add(0)
  client.end(true)
  harness.advance(9_000_000)
  first.init()
  const used = new TransactionalClient(harness, 2, 'used')
  used.init()
  harness.advance(3_600_000)
  t.same(
    [...harness.state.transactions.keys()],
    ['tx', 'first', 'used'],
    'the markers of tx are not written yet',
  )
  t.equal(
    harness.ask({ type: 'describeTransaction', transactionalId: 'idle-3' }),
    'TRANSACTIONAL_ID_NOT_FOUND',
  )
  t.match(
    harness.ask({ type: 'listTransactions' }),
    whole([
      { transactionalId: 'tx', phase: 'PrepareCommit' },
      { transactionalId: 'first', phase: 'Empty' },
      { transactionalId: 'used', phase: 'Empty', startMs: -1 },
    ]),
  )
})
