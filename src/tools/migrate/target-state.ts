/** Keeps a migration's record in the target up to date, and knows what the target still lets the migration do. */

import { type Cluster, formatAddress, refused } from '../../../client/internal.ts'
import { crc32c } from '../../base/crc32c.ts'
import { xxh32 } from '../../base/xxh32.ts'
import { Semaphore } from '../../io/waiting.ts'
import { ReportMigration } from '../../protocol/apis/report-migration.ts'
import {
  copyStateOf,
  isLive,
  type MigrationPhase,
  mayAppend,
  migrationPhaseOf,
  type TopicCopyState,
  versionWithMigration,
} from '../../protocol/migrations.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { abridged, noteOn, problemWith, type Remark, wholeCluster } from './findings.ts'
import type { RecordCopier } from './records/record-copier.ts'
import type { NameSelection } from './selection.ts'
import type { Side } from './side.ts'
import { findForeignTopics, type TopicList } from './topics.ts'

type Settings = Cluster['settings']
type Report = Partial<RequestOf<typeof ReportMigration>>

/** The target does not accept the migration, and a retry would not help. */
export class MigrationRefused extends Error {
  override name = 'MigrationRefused'
}

const sourceLengthMax = 200
const addressesOf = ({ bootstrap }: Settings): string => bootstrap.map(formatAddress).sort().join()

/** Returns the settings for the connections to the target. They name the migration, and a restart keeps that name. */
export function migrationSettings(source: Settings, target: Settings, topics: NameSelection): Settings {
  const identity = JSON.stringify([
    addressesOf(source),
    topics.included.toSorted(),
    topics.excluded.toSorted(),
  ])
  const id = [crc32c, xxh32].map((hash) => (hash(Buffer.from(identity)) >>> 0).toString(16)).join('-')
  return { ...target, softwareVersion: versionWithMigration(target.softwareVersion, id) }
}

export interface TargetStateOptions {
  readonly source: Side
  readonly target: Side
  readonly copier: Pick<RecordCopier, 'compare'>
  readonly isReadOnly: boolean
  readonly isContinuous: boolean
  /** The monotonic time up to which the source is copied, and the number of present problems. */
  health(): { readonly asOfMs: number; readonly problems: number }
}

export class TargetState {
  readonly #options: TargetStateOptions
  /** Reports take turns, so that an older response never replaces a newer one. */
  readonly #turns = new Semaphore(1)
  #states = new Map<string, TopicCopyState>()
  #phase: MigrationPhase = 'copying'
  #hasStarted = false

  constructor(options: TargetStateOptions) {
    this.#options = options
  }

  get phase(): MigrationPhase {
    return this.#phase
  }

  mayAppend(topic: string): boolean {
    return mayAppend(this.#phase, this.#states.get(topic))
  }

  isReadOnly(topic: string): boolean {
    return this.#states.get(topic) === 'standby'
  }

  /** Says what the migration no longer copies. */
  get remarks(): Remark[] {
    if (this.#phase === 'copying') return []
    const limit = 'so this run only adds records and offsets'
    if (this.#phase === 'agreed')
      return [
        noteOn(
          wholeCluster,
          `another run has agreed, ${limit}. If the clients are not moving yet, run \`lograft cluster promote --undo\` for its topics`,
        ),
      ]
    const advice = 'To copy everything of the other topics, leave these out with --exclude-topic'
    return [problemWith(wholeCluster, `topics are live in the target (${this.#live}), ${limit}. ${advice}`)]
  }

  /**
   * Marks the selected topics as copies, except those that have records of their own in the target.
   * @throws SideError, MigrationRefused
   */
  async claim(list: TopicList): Promise<void> {
    const { copier } = this.#options
    const unknown = () => list.pairs.filter(({ name }) => !this.#states.has(name))
    await this.#send({ isStart: !this.#hasStarted, selected: unknown().map(({ name }) => name) })
    const pairs = unknown()
    if (pairs.length === 0 || this.#phase !== 'copying') return
    const foreign = new Set(await findForeignTopics(copier, { ...list, pairs }))
    await this.#send({ claimed: pairs.map(({ name }) => name).filter((name) => !foreign.has(name)) })
  }

  /** Tells the target how old the copy is. @throws SideError, MigrationRefused */
  async report(outcome: Pick<Report, 'hasAgreed' | 'problems'> = {}): Promise<void> {
    if (this.#hasStarted) await this.#send(outcome)
  }

  get #live(): string {
    const live = [...this.#states].filter(([, state]) => isLive(state))
    return abridged(live.map(([name, state]) => `${name} was ${state === 'written' ? 'written to' : state}`))
  }

  #send(report: Report): Promise<void> {
    return this.#turns.run(async () => {
      const { target } = this.#options
      const id = target.migrationId
      if (id === null) return
      const response = await target.callCluster('ClusterAction on the cluster', (cluster) =>
        cluster.retry('the state of the migration', () => this.#request(cluster, id, report)),
      )
      this.#hasStarted = true
      this.#states = new Map(response.topics.map(({ name, state }) => [name, copyStateOf(state)]))
      this.#phase = migrationPhaseOf([...this.#states.values()], response.isPromoted)
      if (this.#phase !== 'ended') return
      throw new MigrationRefused(
        `this migration has ended, because the target is live: ${this.#live || 'it was promoted'}. ` +
          'To copy other topics, select them with --topic or --exclude-topic',
      )
    })
  }

  async #request(cluster: Cluster, id: string, report: Report) {
    const { source, isReadOnly, isContinuous } = this.#options
    const { asOfMs, problems } = this.#options.health()
    const response = await cluster.request('controller', ReportMigration, {
      id,
      source: addressesOf(source.cluster.settings).slice(0, sourceLengthMax),
      isStart: false,
      isContinuous,
      hasAgreed: false,
      isReadOnly,
      selected: [],
      claimed: [],
      problems,
      ageMs: asOfMs === -Infinity ? -1 : Math.ceil(source.cluster.clock.monotonic() - asOfMs),
      ...report,
    })
    if (response.errorCode !== 0) throw refused(response.errorCode, 'the migration', response.errorMessage)
    return response
  }
}
