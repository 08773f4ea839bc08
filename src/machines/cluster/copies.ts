/** The part of the cluster's state that says which topics are copies, and which migrations write to them. */
import { topicStatesShape } from '../../protocol/apis/report-migration.ts'
import {
  type CopySummary,
  copyStateOf,
  copyStates,
  isLive,
  type MigrationPhase,
  migrationPhaseOf,
  type TopicCopyState,
} from '../../protocol/migrations.ts'
import { array, bool, int32, int64, string } from '../../protocol/notation.ts'

export interface MigrationRecord {
  /** All runs with the same source and the same selection of topics have the same id. */
  readonly id: string
  readonly source: string
  readonly topics: readonly string[]
  readonly isPromoted: boolean
  /** Whether any of its runs had `--follow`. */
  readonly isContinuous: boolean
  /** Whether the target has all that the source had at `asOfMs`. Until then, that is the time of the first report. */
  readonly isComplete: boolean
  readonly asOfMs: number
  readonly problems: number
}

export interface CopiesChange {
  readonly states: readonly { readonly name: string; readonly state: number }[]
  /** Each replaces the record with its id, except that its topics are added to the earlier ones. */
  readonly migrations: readonly MigrationRecord[]
}

const migrationsShape = array({
  id: string,
  source: string,
  topics: array(string),
  isPromoted: bool,
  isContinuous: bool,
  isComplete: bool,
  asOfMs: int64,
  problems: int32,
})
export const copiesChangeShape = { states: topicStatesShape, migrations: migrationsShape } as const

export class Copies {
  /** The states by topic name. A state outlives its topic, so that no migration brings a deleted topic back. */
  readonly states = new Map<string, TopicCopyState>()
  readonly migrations = new Map<string, MigrationRecord>()
  readonly #counts = { copy: 0, standby: 0, agreed: 0, written: 0, promoted: 0 }

  /** The number of topics in each state. */
  get counts(): Readonly<Record<TopicCopyState, number>> {
    return this.#counts
  }

  phaseOf({ topics, isPromoted }: Pick<MigrationRecord, 'topics' | 'isPromoted'>): MigrationPhase {
    return migrationPhaseOf(
      topics.map((name) => this.states.get(name)),
      isPromoted,
    )
  }

  apply({ states, migrations }: CopiesChange): void {
    for (const { name, state } of states) this.#set(name, copyStateOf(state))
    for (const migration of migrations) {
      const topics = [...(this.migrations.get(migration.id)?.topics ?? []), ...migration.topics]
      this.migrations.set(migration.id, { ...migration, topics })
    }
  }

  /** Removes the states of topics, and the migrations that have no other topics. */
  forget(names: readonly string[]): void {
    for (const name of names) this.#set(name, undefined)
    for (const [id, migration] of this.migrations) {
      const topics = migration.topics.filter((name) => this.states.has(name))
      if (topics.length === 0) this.migrations.delete(id)
      else this.migrations.set(id, { ...migration, topics })
    }
  }

  /** Returns the change that builds this state from an empty one. */
  toChange(): CopiesChange {
    return {
      states: [...this.states].map(([name, state]) => ({ name, state: copyStates.indexOf(state) })),
      migrations: [...this.migrations.values()],
    }
  }

  summarize(nowMs: number): CopySummary[] {
    // A topic is as recent as its best migration: the latest complete one, or else the one that began first.
    const rank = ({ isComplete, asOfMs }: MigrationRecord): number => (isComplete ? asOfMs : -asOfMs)
    const ranked = [...this.migrations.values()].sort((a, b) => rank(a) - rank(b))
    const best = new Map(ranked.flatMap((one) => one.topics.map((name) => [name, one] as const)))
    return [...Map.groupBy(this.states.keys(), (name) => best.get(name)?.source ?? '')].flatMap(
      ([source, names]) =>
        copyStates.flatMap((state) => {
          const topics = names.filter((name) => this.states.get(name) === state)
          if (topics.length === 0) return []
          const own = topics.flatMap((name) => best.get(name) ?? [])
          return {
            source,
            state,
            topics,
            ageMs: own.reduce((max, { asOfMs }) => Math.max(max, Math.round(nowMs - asOfMs)), 0),
            isComplete: own.every(({ isComplete }) => isComplete),
            problems: isLive(state) ? 0 : own.reduce((max, { problems }) => Math.max(max, problems), 0),
          }
        }),
    )
  }

  #set(name: string, state: TopicCopyState | undefined): void {
    const before = this.states.get(name)
    if (before !== undefined) this.#counts[before]--
    if (state === undefined) this.states.delete(name)
    else {
      this.states.set(name, state)
      this.#counts[state]++
    }
  }
}
