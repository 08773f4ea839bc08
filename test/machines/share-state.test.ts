import t from 'tap'
import { applyShareChange } from '../../src/machines/share-state/changes.ts'
import {
  decideShareCommand,
  type ShareCommand,
  type WriteShareState,
} from '../../src/machines/share-state/commands.ts'
import {
  emptyShareState,
  noLeases,
  noWaitingChanges,
  storedProgress,
} from '../../src/machines/share-state/state.ts'
import { packRecords } from '../../src/machines/share-state/waiting-records.ts'
import { whole } from '../support/whole.ts'

const id = { groupId: 'g', topicId: '11111111-1111-4111-8111-111111111111', index: 0 }
const open = { type: 'openShareState', ...id, topic: 'jobs', leaderEpoch: 1, initialOffset: 0 } as const

function owned() {
  const state = emptyShareState()
  const run = (command: ShareCommand) => {
    const { changes, reply } = decideShareCommand(state, command)
    for (const change of changes) applyShareChange(state, change)
    return { reply, types: changes.map(({ type }) => type) }
  }
  run({ ...open, replaces: 0, intactEnd: 0 })
  const progress = {
    endOffset: 10,
    unfinished: [],
    archiving: [],
    discarded: 0,
    waiting: noWaitingChanges,
    leases: noLeases,
  }
  const write = (fields: Partial<WriteShareState>) =>
    run({ type: 'writeShareState', ...id, stateEpoch: 1, version: 2, baseVersion: 1, ...progress, ...fields })
  return { state, run, write }
}

t.test('a queue without waiting or failed records stores only its progress', async (t) => {
  t.same(owned().write({ waiting: { ...noWaitingChanges, startOffset: 5 } }).types, ['shareProgressed'])
})

t.test('a coordinator that has lost a confirmed write fences the leader', async (t) => {
  t.throws(() => owned().write({ version: 3, baseVersion: 2 }), { code: 'FENCED_STATE_EPOCH' })
})

t.test('a new owner drops the waiting and archiving records that the log has lost', async (t) => {
  const { state, run, write } = owned()
  const added = packRecords([1, 8].map((offset) => ({ offset, dueMs: 9, attempts: 0 })))
  write({
    waiting: { ...noWaitingChanges, added },
    archiving: [{ firstOffset: 3, lastOffset: 6, deliveryCount: 1, isRejected: true }],
  })
  const kept = { endOffset: 5, archiving: [{ firstOffset: 3, lastOffset: 4 }] }
  t.match(run({ ...open, replaces: 1, intactEnd: 5 }).reply, whole({ ...kept, waitingCount: 1 }))
  t.match(storedProgress(state, id), whole({ ...kept, waiting: { size: 1 } }))
})
