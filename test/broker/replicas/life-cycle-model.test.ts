// @slow
/** Small searches of life-cycle-model.ts. */
import t from 'tap'
import { check, operator } from './life-cycle-model-check.ts'

check(t, {
  title: 'a move that may be cancelled, with a deposed leader',
  ...{ founders: [1, 2], targets: [[2, 3]], moves: 2, elections: 1 },
  reaches: ['replace', 'finish', 'delete'],
  avoids: operator,
})
check(t, {
  title: 'the intact one of two continues alone',
  ...{ founders: [1, 2], losses: 1, elections: 1 },
  reaches: ['dropLostVoter'],
  avoids: operator,
})
check(t, {
  title: 'an only replica is lost around a move',
  ...{ founders: [1], targets: [[2]], moves: 2, losses: 1 },
  reaches: operator,
})
check(t, {
  title: 'a move is in progress when level 4 is finalized',
  ...{ founders: [1, 2], targets: [[2, 3]], moves: 1, isUpgrade: true },
  reaches: ['finish'],
  avoids: operator,
})
check(t, {
  title: 'without incarnations, an empty replica votes as its predecessor',
  ...{ founders: [1, 2], targets: [[3]], moves: 2, elections: 1, without: 'incarnations' },
  finds: 'a leader lacks a committed entry',
})
check(t, {
  title: 'without revisions, a cancelled move is carried out',
  ...{ founders: [1, 2], targets: [[3]], moves: 2, without: 'revisions' },
  finds: 'a voter of the committed membership is deleted',
})
check(t, {
  title: 'an only replica moves, and any disks are restored',
  ...{ founders: [1], targets: [[2]], moves: 1, restores: 1 },
  reaches: ['retire', 'confirmRevision', 'survey', 'joinPlacement', 'continueFrom', 'reportLost'],
  avoids: operator,
})
check(t, {
  title: 'a restored voter of two does not continue alone while a newer copy does',
  ...{ founders: [1, 2], targets: [[1]], moves: 1, restores: 1 },
  reaches: ['continueFrom'],
  avoids: ['dropLostVoter', ...operator],
})
// No rule can prevent this (docs/internals/replicas.md). restored-source.test.ts checks that both histories are kept.
check(t, {
  title: 'the restored source of a move may lead while its target does',
  ...{ founders: [1], targets: [[2]], moves: 1, restores: 1, elections: 1 },
  finds: 'the committed log forks',
})
