/** Decides when a topic becomes a copy, and when it ceases to be one (docs/internals/client-and-tools.md#migration). */

import { copyStates, isLive, type TopicCopyState } from '../../protocol/migrations.ts'
import type { ClusterChange } from './changes.ts'
import type { MarkWritten, MigrationReport, Promotion } from './commands.ts'
import type { MigrationRecord } from './copies.ts'
import type { ClusterState } from './state.ts'

interface Outcome {
  readonly changes: ClusterChange[]
  readonly reply: null
}

export function reportMigration(state: Readonly<ClusterState>, report: MigrationReport): Outcome {
  const { copies } = state
  const { id, source, problems } = report
  const known = copies.migrations.get(id)
  if (known?.isPromoted === true) return changed(state, [], [])
  const before = new Set(known?.topics)
  const joining = [...report.selected, ...report.claimed].filter((name) => copies.states.has(name))
  const topics = [...new Set([...before, ...joining])]
  const resumes = report.isStart && mayResume(state, report, topics)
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
  const isContinuous = report.isContinuous || known?.isContinuous === true
  const isSame =
    added.length === 0 &&
    known?.asOfMs === asOfMs &&
    known.isComplete === isComplete &&
    known.isContinuous === isContinuous &&
    known.problems === problems
  return changed(
    state,
    all.map((name) => [name, next(copies.states.get(name))]),
    isSame
      ? []
      : [{ id, source, topics: added, isPromoted: false, isContinuous, isComplete, asOfMs, problems }],
  )
}

/** Whether a new run makes its topics copies again. Deleting the topics that clients may use ends a rehearsal. */
function mayResume(
  state: Readonly<ClusterState>,
  report: MigrationReport,
  topics: readonly string[],
): boolean {
  const { states, migrations } = state.copies
  if (topics.some((name) => states.get(name) === 'promoted')) return false
  const existing = new Set(topics.filter((name) => state.topics.byName(name) !== undefined))
  if ([...existing].some((name) => states.get(name) === 'written')) return false
  if (!report.isContinuous || report.isReadOnly) return true
  // A `--follow` that has run before may have been restarted by a supervisor, long after consumers have moved.
  return ![...migrations.values()].some(
    (one) => one.isContinuous && one.topics.some((name) => existing.has(name)),
  )
}

export function promoteTopics(state: Readonly<ClusterState>, promotion: Promotion): Outcome {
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
