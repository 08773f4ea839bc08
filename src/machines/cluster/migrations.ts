/** Decides when a topic becomes a copy, and when it ceases to be one (docs/internals/migrations.md). */

import { copyStates, isLive, type TopicCopyState } from '../../protocol/migrations.ts'
import type { ClusterChange } from './changes.ts'
import type { MarkWritten, MigrationReport, Promotion } from './commands.ts'
import type { MigrationRecord } from './copies.ts'
import { checkEnabled } from './features.ts'
import type { ClusterState } from './state.ts'

interface Outcome {
  readonly changes: ClusterChange[]
  readonly reply: null
}

/** @throws Refused UNSUPPORTED_VERSION */
export function checkCopiesEnabled(state: Readonly<ClusterState>): void {
  checkEnabled(state, 'copies', 'a standby or a promotion')
}

export function reportMigration(state: Readonly<ClusterState>, report: MigrationReport): Outcome {
  checkCopiesEnabled(state)
  const { copies } = state
  const { id, source, problems } = report
  const known = copies.migrations.get(id)
  if (known?.isPromoted === true) return changed(state, [], [])
  const before = new Set(known?.topics)
  const joining = [...report.selected, ...report.claimed].filter((name) => copies.states.has(name))
  const topics = [...new Set([...before, ...joining])]
  // Deleting the topics that producers have written to ends a rehearsal, so a new run may copy them again.
  const isInUse = (name: string): boolean =>
    copies.states.get(name) === 'promoted' ||
    (copies.states.get(name) === 'written' && state.topics.byName(name) !== undefined)
  const resumes = report.isStart && !topics.some(isInUse)
  const mayClaim = resumes || copies.phaseOf({ topics, isPromoted: false }) === 'copying'
  const all = [...new Set([...topics, ...(mayClaim ? report.claimed : [])])]
  const next = (present: TopicCopyState | undefined): TopicCopyState => {
    if (present === 'standby') return present
    if (present === undefined || resumes) return report.isReadOnly ? 'standby' : 'copy'
    if (present !== 'copy') return present
    return report.isReadOnly ? 'standby' : report.hasAgreed ? 'agreed' : 'copy'
  }
  const { isComplete, asOfMs } = report.isComplete ? report : (known ?? report)
  const added = all.filter((name) => !before.has(name))
  const isSame =
    added.length === 0 &&
    known?.asOfMs === asOfMs &&
    known.isComplete === isComplete &&
    known.problems === problems
  return changed(
    state,
    all.map((name) => [name, next(copies.states.get(name))]),
    isSame ? [] : [{ id, source, topics: added, isPromoted: false, isComplete, asOfMs, problems }],
  )
}

export function promoteTopics(state: Readonly<ClusterState>, promotion: Promotion): Outcome {
  checkCopiesEnabled(state)
  const { states, migrations } = state.copies
  const { isEverything, isUndo } = promotion
  const named = promotion.topics.filter((name) => states.has(name) || state.topics.byName(name) !== undefined)
  const names = [...new Set([...named, ...(isEverything ? states.keys() : [])])]
  if (isUndo) {
    const topics = names.filter((name) => isLive(states.get(name)) || states.get(name) === 'agreed')
    return { changes: [{ type: 'copiesForgotten', topics }], reply: null }
  }
  const ending = [...migrations.values()].filter(({ isPromoted }) => isEverything && !isPromoted)
  return changed(
    state,
    names.map((name) => [name, 'promoted']),
    ending.map((migration) => ({ ...migration, topics: [], isPromoted: true })),
  )
}

export function markWritten(state: Readonly<ClusterState>, { topic }: MarkWritten): Outcome {
  const present = state.copies.states.get(topic)
  return changed(state, present === 'copy' || present === 'agreed' ? [[topic, 'written']] : [], [])
}

function changed(
  { copies }: Readonly<ClusterState>,
  wanted: readonly (readonly [string, TopicCopyState])[],
  migrations: readonly MigrationRecord[],
): Outcome {
  const states = wanted
    .filter(([name, state]) => copies.states.get(name) !== state)
    .map(([name, state]) => ({ name, state: copyStates.indexOf(state) }))
  const isEmpty = states.length + migrations.length === 0
  return { changes: isEmpty ? [] : [{ type: 'copiesChanged', states, migrations }], reply: null }
}
