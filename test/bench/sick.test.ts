// @slow
import t from 'tap'
import { runOf } from '../../bench/results.ts'
import {
  checkAcknowledged,
  hangsSample,
  mediansSample,
  streams,
  type TimedOperation,
  worstWaits,
} from '../../bench/sick/operations.ts'
import { judgeSick, sickTables } from '../../bench/sick/rows.ts'
import { demotionsOf } from '../support/demotions.ts'
import { whole } from '../support/whole.ts'

/** One operation of each library and kind. */
const each = (fields: Partial<TimedOperation>): TimedOperation[] =>
  streams.map(({ library, kind }) => ({
    library,
    kind,
    number: 1,
    atMs: 0,
    waitMs: 10,
    hasFailed: false,
    ...fields,
  }))

t.test('one long wait in any hang misses the aim, and is published', async (t) => {
  const hangs = [each({}), [...each({}), ...each({ waitMs: 5000, hasFailed: true }).slice(3)], each({})]
  const results = { 'hung-xfs-lograft': [runOf({ lograft: [hangsSample(hangs)] })] }
  t.match(judgeSick(results), whole([/1 hangs with a wait of 5 s: the aim of 0 is MISSED/]))
  t.match(sickTables(results), '| hung disk, XFS | lograft | 10 | 10 | 10 | 5,000 | 1 of 3 | 1 |')
})

t.test('the sick median omits the time to react, but not a client that is still stuck', async (t) => {
  const sick = [
    ...each({ waitMs: 900 }),
    ...each({ atMs: 31_000, waitMs: 20 }).slice(0, 3),
    ...each({ waitMs: 45_000 }).slice(3),
  ]
  const results = {
    'cpu-lograft': [runOf({ lograft: [{ ...mediansSample(each({}), sick, 30_000), ...worstWaits(sick) }] })],
  }
  t.match(judgeSick(results), whole([/is met/, /is met/, /is met/, /librdkafka commit .* MISSED/]))
  t.match(sickTables(results), '| lograft | 10 → 20 | 10 → 20 | 10 → 20 | 10 → 45,000 | 45,000 | 0 |')
})

t.test(
  'the check finds a lost record, a lost commit and a duplicate of an idempotent producer',
  async (t) => {
    const operations = [...each({ number: 1 }), ...each({ number: 2, hasFailed: true })]
    t.doesNotThrow(() => checkAcknowledged('librdkafka', operations, { records: [1, 1], committed: 2 }))
    t.throws(() => checkAcknowledged('Java', operations, { records: [1, 1], committed: 2 }), /duplicated/)
    t.throws(
      () => checkAcknowledged('Java', operations, { records: [2], committed: 2 }),
      /record 1 of Java is lost/,
    )
    t.throws(() => checkAcknowledged('Java', operations, { records: [1], committed: 1 }), /the group has 1/)
  },
)

t.test('a demotion is found, even after its event has been dropped', async (t) => {
  const event = { event: 'broker.degraded', msg: 'its disk syncs slowly', level: 40, time: 0 }
  const counts = new Map([[event.event, 1]])
  const brokers = [
    { id: 1, counts: new Map([['loop.stalled', 1]]), events: [] },
    { id: 2, counts, events: [event] },
    { id: 3, counts, events: [] },
  ]
  t.match(demotionsOf(brokers), whole([/broker 2 was demoted.*syncs slowly/, /broker 3 was demoted/]))
})
