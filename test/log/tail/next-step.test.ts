/** Checks `nextTailStep`, which decides how a log proceeds with its unwritten data, for every combination of inputs. */
import t from 'tap'
import { nextTailStep, type TailFacts } from '../../../src/log/tail/next-step.ts'

type Case = TailFacts & { readonly isStaging: boolean }
type Step = ReturnType<typeof nextTailStep>

const either = [false, true]
const values: { readonly [Name in keyof Case]: readonly Case[Name][] } = {
  isStaging: either,
  isFaulted: either,
  isClosed: either,
  isStalled: either,
  hasTruncation: either,
  hasUnstagedControlEntries: either,
  flushStatus: ['done', 'pending', 'running'],
  isFlushRequested: either,
  hasChunk: either,
  hasBacklog: either,
  hasQueuedWrite: either,
  followsUnsyncedControlEntry: either,
  hasDiskSpace: either,
  hasSeveralBatches: either,
  beginsSegment: either,
  isForWal: either,
  fitsRing: either,
}

const cases = Object.entries(values).reduce<object[]>(
  (partial, [name, all]) => partial.flatMap((one) => all.map((value) => ({ ...one, [name]: value }))),
  [{}],
) as Case[]
const stepOf = (facts: Case): Step => nextTailStep(facts, facts.isStaging)

const isOpen = (facts: Case) => !facts.isFaulted && !facts.isClosed
const mayChangeFiles = (facts: Case) =>
  isOpen(facts) && facts.isStaging && !facts.isStalled && !facts.hasTruncation
const hasNextWrite = (facts: Case) =>
  mayChangeFiles(facts) && !facts.hasUnstagedControlEntries && facts.hasQueuedWrite
const mayTakeWrite = (facts: Case) =>
  hasNextWrite(facts) && !facts.followsUnsyncedControlEntry && facts.hasDiskSpace
const mayStage = (facts: Case) => mayTakeWrite(facts) && !facts.beginsSegment
const needsFlush = (facts: Case) =>
  mayTakeWrite(facts) && (facts.beginsSegment || (!facts.isForWal && facts.hasBacklog))
const isFlushDue = (facts: Case) =>
  facts.isFlushRequested || (facts.hasChunk && !facts.isStalled) || needsFlush(facts)

/**
 * For each step, the condition under which `nextTailStep` may choose that step. An action must be safe to perform. A
 * wait is allowed only if some later event will end the wait.
 */
const preconditions: Record<Step, (facts: Case) => boolean> = {
  writeControlLog: (facts) => mayChangeFiles(facts) && facts.hasUnstagedControlEntries,
  roll: (facts) => mayTakeWrite(facts) && facts.beginsSegment && facts.flushStatus === 'done',
  stageInRing: (facts) => mayStage(facts) && facts.isForWal && facts.fitsRing,
  stageDirectly: (facts) =>
    mayStage(facts) && !facts.isForWal && (!facts.hasBacklog || facts.flushStatus === 'done'),
  flush: (facts) => !facts.isFaulted && facts.flushStatus === 'pending' && isFlushDue(facts),
  split: (facts) => hasNextWrite(facts) && !facts.hasDiskSpace && facts.hasSeveralBatches,
  stall: (facts) => hasNextWrite(facts) && !facts.hasDiskSpace && !facts.hasSeveralBatches,
  idle: (facts) =>
    isOpen(facts) &&
    !facts.isStalled &&
    !facts.hasTruncation &&
    !(facts.isStaging && (facts.hasUnstagedControlEntries || facts.hasQueuedWrite)),
  awaitingRing: (facts) => mayStage(facts) && facts.isForWal && !facts.fitsRing,
  awaitingFlush: (facts) => needsFlush(facts) && facts.flushStatus === 'running',
  awaitingControlLogSync: (facts) => hasNextWrite(facts) && facts.followsUnsyncedControlEntry,
  awaitingTruncation: (facts) => isOpen(facts) && !facts.isStalled && facts.hasTruncation,
  stalled: (facts) => isOpen(facts) && facts.isStalled,
  faulted: (facts) => facts.isFaulted,
  closed: (facts) => facts.isClosed,
}

t.test('each step is taken only when its precondition holds', async (t) => {
  t.equal(cases.length, 3 * 2 ** 16)
  t.same(
    cases.find((facts) => !preconditions[stepOf(facts)](facts)),
    undefined,
  )
})

t.test('each step is reached', async (t) => {
  t.same([...new Set(cases.map(stepOf))].sort(), Object.keys(preconditions).sort())
})

t.test('a flush that is due begins in every state but a fault', async (t) => {
  t.same(
    cases.find((facts) => preconditions.flush(facts) && stepOf(facts) !== 'flush'),
    undefined,
  )
})

t.test('the facts of the next write are not read when there is none', async (t) => {
  const ofWrite = new Set<string | symbol>([
    'followsUnsyncedControlEntry',
    'hasDiskSpace',
    'hasSeveralBatches',
    'beginsSegment',
    'isForWal',
    'fitsRing',
  ])
  const read = new Set<string | symbol>()
  const get = (facts: Case, name: string | symbol): unknown => {
    if (ofWrite.has(name)) read.add(name)
    return Reflect.get(facts, name)
  }
  for (const facts of cases) if (!facts.hasQueuedWrite) stepOf(new Proxy(facts, { get }))
  t.same([...read], [])
})
