// @slow searches about a million states
/** Larger searches of life-cycle-model.ts. */
import t from 'tap'
import { isLongRun } from '../../support/long-run.ts'
import { type Check, check, operator } from './life-cycle-model-check.ts'

t.setTimeout(600_000)

const two = { founders: [1, 2], targets: [[2, 3]] }
const three = { founders: [1, 2, 3] }

const checks: readonly Check[] = [
  {
    title: 'two losses during a move',
    ...two,
    moves: 1,
    losses: 2,
    reaches: ['dropLostVoter', 'accept-loss'],
  },
  { title: 'a loss and a deposed leader during a move', ...two, moves: 1, losses: 1, elections: 1 },
  { title: 'a loss during an upgrade', ...two, moves: 1, losses: 1, isUpgrade: true },
  { title: 'a cancellation during an upgrade', ...two, moves: 2, isUpgrade: true, avoids: operator },
  {
    title: 'three reassignments replace each other',
    ...two,
    targets: [[3], [1, 2]],
    moves: 3,
    avoids: operator,
  },
  {
    title: 'three replicas survive a loss during a move',
    ...three,
    targets: [[2, 3, 4]],
    moves: 1,
    losses: 1,
    avoids: operator,
  },
  {
    title: 'an only replica moves away and back, and any disks are restored',
    ...{ founders: [1], targets: [[2], [1]], moves: 2, restores: 1 },
    avoids: operator,
  },
  {
    title: 'two replicas move to a third broker, and any disks are restored',
    ...{ founders: [1, 2], targets: [[3]], moves: 1, restores: 1 },
    reaches: ['retire', 'joinPlacement', 'continueFrom'],
    avoids: operator,
  },
]

const longChecks: readonly Check[] = [
  { title: 'a loss during a move that may be cancelled', ...two, moves: 2, losses: 1 },
  {
    title: 'two of three replicas are lost',
    ...three,
    losses: 2,
    reaches: ['accept-loss', 'cluster recover'],
  },
  { title: 'three replicas shrink to two', ...three, targets: [[1, 2]], moves: 1, losses: 1, elections: 1 },
  {
    title: 'one replica moves or grows',
    founders: [1],
    targets: [[2], [1, 2]],
    moves: 2,
    losses: 1,
    elections: 1,
  },
  { title: 'two replicas shrink to another one', ...two, targets: [[3]], moves: 2, losses: 1 },
]

for (const one of isLongRun ? [...checks, ...longChecks] : checks) check(t, one)
