import t from 'tap'
import { KafkaError, PostponeRecord, RejectRecord } from '../../../client/client.ts'
import {
  firstState,
  type JobEvent,
  type JobState,
  nextState,
  type WorkerFacts,
} from '../../../client/share/job-state.ts'
import { type Lease, RecordLock } from '../../../client/share/record-lock.ts'

const lease: Lease = {
  deliveryLimit: 1,
  hasBackoff: true,
  isQueue: true,
  discardsFailed: false,
  crashes: 0,
  hasCrashedAlone: false,
}
const open: WorkerFacts = {
  isClosing: false,
  isAborted: false,
  hasIsolatedJob: false,
  handlerTimeoutMs: 1,
  needsDeadLetters: true,
  deadLetters: null,
}
const closing = { ...open, isClosing: true }
const cause = new KafkaError('SERDE_UNAVAILABLE', 'no luck')
const running: JobState = { name: 'running', outages: 0, forMs: 1 }
const threw = (thrown: unknown): JobEvent => ({ type: 'threw', cause: thrown, nowMs: 0 })

function lockOf(terms: Lease | null, deliveryCount = 1): RecordLock {
  const record = { topic: 'jobs', partition: 0, offset: 0, timestamp: 0, key: null, value: null, headers: [] }
  return new RecordLock({ ...record, deliveryCount }, { topicId: '', partition: 0 }, terms, {
    acknowledge() {},
    announce() {},
  })
}

/** Names the state after a shutdown and further events, and for an acknowledged lease what the broker is told. */
function afterShutdown(lock: RecordLock, from: JobState, ...events: JobEvent[]): string {
  lock.signalShutdown()
  let state = from
  for (const event of [{ type: 'shutdown' } as const, ...events])
    state = nextState(state, event, lock, closing) ?? state
  return state.name === 'acknowledged' ? ((lock.lease && state.report?.kind) ?? state.outcome) : state.name
}

type Row = [state: JobState, result: JobEvent[], withLease: string | null, withPlainLock: string | null]
const configsRead = (hasBackoff: boolean): JobEvent => ({
  type: 'configsRead',
  configs: { deliveryLimit: 5, hasBackoff, hasDeadLetterTopic: false },
})

/** The type demands a row for every state that is not final. null marks a state that a kind of lock never has. */
const shutdowns: Record<Exclude<JobState['name'], 'acknowledged' | 'interrupted' | 'dropped'>, Row> = {
  waiting: [{ name: 'waiting', forMs: 1 }, [configsRead(false)], 'unstarted', 'released'],
  isolating: [{ name: 'isolating' }, [], 'unstarted', null],
  announcing: [{ name: 'announcing' }, [{ type: 'announced', isConfirmed: true }], 'unstarted', null],
  preparing: [{ name: 'preparing' }, [configsRead(false)], null, 'decoding'],
  decoding: [
    { name: 'decoding', outages: 0 },
    [{ type: 'decoded' }, { type: 'returned' }],
    'accepted',
    'accepted',
  ],
  running: [running, [{ type: 'closeTimeout' }], 'interrupted', 'running'],
  awaitingSerde: [{ name: 'awaitingSerde', outages: 0, cause }, [], 'unstarted', 'released'],
  timedOut: [{ name: 'timedOut' }, [threw(cause)], 'failed', 'failed'],
  failed: [{ name: 'failed', cause }, [{ type: 'delayChosen', delayMs: 9 }], 'failed', 'released'],
  rejecting: [{ name: 'rejecting', cause }, [{ type: 'rejectionFailed' }], 'unstarted', 'released'],
  keeping: [{ name: 'keeping', cause }, [{ type: 'delayChosen', delayMs: 9 }], 'postponed', null],
  backingOff: [{ name: 'backingOff', cause, forMs: 1 }, [], null, 'released'],
  postponed: [{ name: 'postponed', cause, forMs: 1 }, [], null, 'released'],
  leaving: [{ name: 'leaving' }, [configsRead(true)], null, 'dropped'],
}

t.test('at a shutdown, a lease uses an attempt only if its job has already failed', async (t) => {
  for (const [state, events, expected] of Object.values(shutdowns))
    if (expected !== null) t.equal(afterShutdown(lockOf(lease), state, ...events), expected, state.name)
})

t.test('at a shutdown, a plain lock stops waiting, unless its delivery may be the last', async (t) => {
  for (const [state, events, , expected] of Object.values(shutdowns))
    if (expected !== null) t.equal(afterShutdown(lockOf(null), state, ...events), expected, state.name)
  t.equal(afterShutdown(lockOf(null, 2), { name: 'waiting', forMs: 1 }, { type: 'turn' }), 'preparing')
})

t.test(
  'any error of a handler that has read shutdownSignal is forgiven, unless it is deliberate',
  async (t) => {
    const lock = lockOf(lease)
    const after = (thrown: unknown) => afterShutdown(lock, running, threw(thrown))
    t.equal(after(new Error('canceled')), 'failed', 'the handler knows of no shutdown')
    const reason: unknown = lock.shutdownSignal.reason
    for (const thrown of [
      reason,
      new Error('canceled'),
      undefined,
      new RejectRecord('no', { cause: reason }),
    ])
      t.equal(after(thrown), 'unstarted')
    t.equal(after(new RejectRecord()), 'rejecting')
    t.equal(after(new PostponeRecord({ delayMs: 1 })), 'postponed')
  },
)

t.test('an error before the shutdown counts', async (t) => {
  const lock = lockOf(lease)
  t.notOk(lock.shutdownSignal.aborted)
  t.equal(nextState(running, threw(new Error('no luck')), lock, open)?.name, 'failed')
})

t.test('crashes decide where a job begins', async (t) => {
  const first = (crashes: number, worker = open) =>
    firstState(lockOf({ ...lease, crashes, hasCrashedAlone: true }, crashes + 1), worker).name
  t.strictSame([first(2), first(3), first(5)], ['waiting', 'isolating', 'rejecting'])
  const discarding = lockOf({ ...lease, discardsFailed: true, crashes: 5, hasCrashedAlone: true }, 6)
  t.equal(firstState(discarding, open).name, 'keeping')
  t.equal(first(3, { ...open, hasIsolatedJob: true }), 'acknowledged')
})
