/** The rules of leases in one share partition. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { type Outcome, parseAcknowledgements } from '../../../src/broker/share/acknowledgements.ts'
import { Acquisition } from '../../../src/broker/share/acquisition.ts'
import { SharePartition, spareCrashes } from '../../../src/broker/share/share-partition.ts'
import { emptyQueueState } from '../../../src/machines/share-state/state.ts'
import { outcomeKinds } from '../../../src/protocol/leases.ts'
import { whole } from '../../support/whole.ts'

const policy = {
  deliveryCountLimit: 2,
  hasDeadLetters: true,
  nowMs: 0,
  backoffMsAfter: null,
  latestMsOf: () => 1000,
}
const fresh = () => new SharePartition({ ...emptyQueueState, endOffset: 0, unfinished: [] })
const nextLeader = (share: SharePartition, deadlineMs: number) =>
  new SharePartition(
    { ...share.progress(), waiting: share.waiting.records, leases: share.leaseState() },
    deadlineMs,
  )
const plain = { delayMs: 0, dueMs: 0, reason: null, copyTopic: null }

/** Leases what is available of the offsets 0 to 2 until the time 100. */
function lease(share: SharePartition, memberId: string): string {
  const limits = {
    maxRecords: 9,
    batchSize: 9,
    maxRecordLocks: 9,
    deliveryCountLimit: 2,
    isRecordLimit: true,
  }
  const acquisition = new Acquisition({ ...limits, memberId, isLease: true, deadlineMs: 100 })
  share.acquire(0, 3, acquisition)
  return acquisition.ranges
    .map((one) => `${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`)
    .join(' ')
}

function report(
  share: SharePartition,
  type: 'release' | 'reject',
  outcome: Partial<Outcome>,
  lastOffset = 2,
) {
  const acknowledgement = {
    firstOffset: 0,
    lastOffset,
    type,
    outcome: { kind: 'failed', ...plain, ...outcome },
  } as const
  share.acknowledge('a', [acknowledgement], 0, policy)
}

t.test('a claim keeps the named leases, returns the others, and tells which are lost', async (t) => {
  const before = fresh()
  lease(before, 'a')
  const share = nextLeader(before, 200)
  t.equal(lease(share, 'b'), '')
  t.same(share.claim('a', [1, 7], 300).lost, [7])
  t.equal(lease(share, 'b'), '0-0#1 2-2#1')
  t.same(share.claim('c', [1], 300).lost, [1])
})

t.test('the end of a session at a new leader does not touch leases that are not claimed yet', async (t) => {
  const before = fresh()
  lease(before, 'a')
  const share = nextLeader(before, 200)
  share.disconnect('a', 10, policy)
  share.close('a', policy)
  t.equal(share.deadlineMs, 200)
})

t.test('an expired lease can be claimed until a different member has the record', async (t) => {
  const share = fresh()
  lease(share, 'a')
  share.disconnect('a', 10, policy)
  share.expire(10, policy)
  t.same(share.claim('a', [0], 300).lost, [])
  t.equal(lease(share, 'b'), '1-2#2')
  t.same(share.claim('a', [0, 1], 300).lost, [1])
  t.match(share.inFlightRanges()[0], { memberId: 'a', deliveryCount: 1 })
})

t.test('crashes use no attempts, and survive a wait and a new leader', async (t) => {
  const before = fresh()
  for (let crashes = 0; crashes < 3; crashes++) {
    lease(before, 'a')
    before.expire(100, policy)
  }
  lease(before, 'a')
  report(before, 'release', { delayMs: 5 })
  const share = nextLeader(before, 0)
  share.wake(5, 9)
  t.equal(lease(share, 'a'), '0-2#5')
  report(share, 'release', {})
  t.match(share.archiving, whole([{ firstOffset: 0, lastOffset: 2, isRejected: false }]))
})

t.test('a crash is not blamed on a record that ran alone only at an earlier one', async (t) => {
  const share = fresh()
  const isAlone = () => share.leaseState().ranges.map((range) => range.isAlone)
  lease(share, 'a')
  const outcome = { kind: 'startingAlone', ...plain } as const
  share.acknowledge('a', [{ firstOffset: 0, lastOffset: 2, type: 'renew', outcome }], 100, policy)
  share.expire(100, policy)
  t.same(isAlone(), [true])
  lease(share, 'b')
  share.expire(100, policy)
  t.same(isAlone(), [false])
})

t.test('a record that no member lives to isolate fails in the end', async (t) => {
  const share = fresh()
  let crashes = 0
  for (; lease(share, 'a') !== ''; crashes++) share.expire(100, policy)
  t.equal(crashes, 5 + spareCrashes)
  t.match(share.archiving, whole([{ reason: { message: /have crashed/ } }]))
})

t.test('a postponement beyond the retention is a failure', async (t) => {
  const share = fresh()
  lease(share, 'a')
  report(share, 'release', { kind: 'postponed', dueMs: 1001 }, 0)
  t.same(share.waiting.records.due(Infinity, 9), [{ offset: 0, dueMs: 1000, attempts: 1 }])
})

t.test('a new leader gets the reason of a dead letter, without its stack', async (t) => {
  const share = fresh()
  const reason = { message: 'no', className: 'Error', code: null, stack: 'Error: no' }
  lease(share, 'a')
  report(share, 'reject', { reason })
  t.match(nextLeader(share, 0).archiving, whole([{ reason: { ...reason, stack: null } }]))
})

t.test('an outcome must fit its type, and its texts are truncated', async (t) => {
  const parse = (type: number, outcome: object) => () =>
    parseAcknowledgements(
      [
        {
          firstOffset: 0,
          lastOffset: 0,
          acknowledgeTypes: [type],
          outcome: { kind: outcomeKinds.indexOf('failed'), ...plain, ...outcome },
        },
      ],
      false,
    )
  for (const invalid of [parse(1, {}), parse(2, { kind: 99 }), parse(2, { delayMs: -1 })])
    t.throws(invalid, { code: 'INVALID_REQUEST' })
  const reason = { message: `a${'😀'.repeat(1000)}`, className: null, code: null, stack: null }
  t.equal(parse(2, { reason })()[0]?.outcome?.reason?.message, `a${'😀'.repeat(499)}`)
})

t.test('a truncated reason does not keep its whole text in memory', async (t) => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const heapBytes = (): number => {
    collectGarbage()
    return process.memoryUsage().heapUsed
  }
  const before = heapBytes()
  const kept = Array.from({ length: 1000 }, (_, offset) => {
    const reason = { message: Buffer.alloc(32_000, 'x').toString(), className: null, code: null, stack: null }
    const outcome = { ...plain, kind: outcomeKinds.indexOf('failed'), reason }
    return parseAcknowledgements(
      [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [2], outcome }],
      false,
    )
  })
  const bytesEach = (heapBytes() - before) / kept.length
  t.ok(bytesEach < 4000, `${bytesEach} bytes each`)
})
