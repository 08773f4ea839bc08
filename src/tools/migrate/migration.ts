/** Runs a migration: as a single copy, a continuous copy, a dry run or a comparison (docs/reference/migrate.md). */

import type { TopicPartition } from '../../../client/client.ts'
import { findFeatureLevel, partitionName } from '../../../client/internal.ts'
import { BoundedMap } from '../../base/maps.ts'
import { findAclChanges, SeenAcls } from './acls.ts'
import { carryOver, partitionsBehind, readCheckpoint, type SourceCheckpoint } from './checkpoint.ts'
import {
  abridged,
  type Change,
  forEachResource,
  type MigrationFinding,
  noteOn,
  orProblem,
  problemWith,
  type Remark,
  type Resource,
  resourceKey,
  wholeCluster,
} from './findings.ts'
import { Groups, runningGroups } from './groups.ts'
import { findLeftBehind } from './left-behind.ts'
import { type MigrationProgress, progressOf } from './progress.ts'
import { compareRecords, copiedRanges, planRecords, remarksOn } from './record-findings.ts'
import { type ComparisonDepth, type PartitionComparison, RecordCopier } from './records/record-copier.ts'
import { RemarkLog } from './remark-log.ts'
import { findForbiddenGroups, findHidden } from './rights.ts'
import { SchemaUse } from './schema-use.ts'
import { findSchemaChanges, wholeRegistry } from './schemas.ts'
import type { NameSelection } from './selection.ts'
import type { Side } from './side.ts'
import { findSnapshotChanges, isDiscard } from './snapshots.ts'
import { TargetState } from './target-state.ts'
import {
  findForeignTopics,
  findTopicChanges,
  listTopics,
  missingPartitions,
  sharedPartitions,
  type TopicList,
} from './topics.ts'

export interface MigrationOptions {
  readonly source: Side
  readonly target: Side
  readonly topics: NameSelection
  readonly groups: NameSelection
  readonly copiesAcls: boolean
  /** The principals for which the target may have ACLs of its own. */
  readonly keptPrincipals?: NameSelection
  /** Whether records may be copied without their schemas. */
  readonly omitsSchemas?: boolean
  /** Whether the copied topics reject other writers until they are promoted. */
  readonly isReadOnly?: boolean
  /** The replication factor of new topics; undefined for the target's default. */
  readonly replicationFactor: number | undefined
  /** If set, copying repeats at this interval until `signal` aborts. */
  readonly followIntervalMs: number | undefined
  readonly signal: AbortSignal
  /**
   * Called after each change is applied. While copying continuously, it is also called for each new note or problem.
   */
  report(finding: MigrationFinding): Promise<void>
}

export interface MigrationOutcome {
  /** The notes and problems. Only the result of `plan` also contains changes. */
  readonly findings: readonly MigrationFinding[]
  readonly topics: number
  readonly partitions: number
  readonly groups: number
}

/**
 * With `--follow`, the copy steps repeat. To limit the load on the source, the pause after a step is the step's
 * duration multiplied by this factor.
 */
const pauseFactor = 4
const pauseMsMax = 30_000
/** The pause between two checkpoints, unless reading one takes longer. A failover repeats the work since the last one. */
const checkpointPauseMs = 250
/** How long `--follow` waits for the records of a checkpoint before it reads a newer one, and how often it looks. */
const checkpointWaitMs = 3000
const checkpointPollMs = 50
/** How often `--follow` tells the target the age of the copy. */
const reportPauseMs = 2000
const groupsRememberedMax = 100_000

/** A step that `--follow` repeats. It resolves with its present notes and problems. */
type Part = () => Promise<Remark[]>

const isChange = (finding: MigrationFinding): finding is Change => finding.type === 'change'
const isProblem = ({ type }: MigrationFinding): boolean => type === 'problem'
const waitsForAcls = noteOn(
  wholeCluster,
  'new topics, their records and schemas are not copied until the ACLs are',
)

export class Migration {
  readonly #options: MigrationOptions
  readonly #copier: RecordCopier
  readonly #groups: Groups
  /**
   * The groups for which a change has been reported to the user. Only a group's first change is reported, because its
   * frequent offset commits would flood the output.
   */
  readonly #reportedGroups = new BoundedMap<string, true>(groupsRememberedMax)
  #comparison: MigrationProgress['comparison'] = null
  /** Whether the last copy of the ACLs has succeeded, or the user has chosen not to copy ACLs. */
  #isProtected = false
  readonly #targetState: TargetState
  readonly #log = new RemarkLog()
  readonly #seenAcls = new SeenAcls()
  readonly #schemaUse: SchemaUse
  /** The oldest checkpoint whose records are still being copied. Without it, a copy that lags would never reach one. */
  #awaited: SourceCheckpoint | null = null
  /** The latest checkpoint whose records are copied. */
  #reached: Pick<SourceCheckpoint, 'atMs' | 'starts'> = { atMs: -Infinity, starts: new Map() }
  /** The time of the latest checkpoint whose offsets are committed too. */
  #completeAsOfMs = -Infinity
  /** Until the snapshots have been copied once, the target cannot restore a state whose records the source has deleted. */
  #hasSnapshots = false
  /** The notes and problems of the last commit, which last while the next one waits. */
  #groupRemarks: Remark[] = []

  constructor(options: MigrationOptions) {
    const { source, target, signal } = options
    this.#options = options
    const follow = options.followIntervalMs !== undefined
    this.#copier = new RecordCopier({
      source: source.cluster,
      target: target.cluster,
      follow,
      signal,
      onBatches: (route, batches) => {
        if (this.#checksSchemas) this.#schemaUse.inspect(route, batches)
      },
      deletableEnd: (partition) => {
        if (this.#targetState.phase !== 'copying') return null
        return this.#reached.starts.get(partitionName(partition)) ?? 0
      },
    })
    this.#targetState = new TargetState({
      source,
      target,
      copier: this.#copier,
      isReadOnly: options.isReadOnly === true,
      isContinuous: follow,
      health: () => ({
        asOfMs: this.#hasSnapshots ? this.#completeAsOfMs : -Infinity,
        problems: this.#log.problems.length,
      }),
    })
    this.#groups = new Groups(source, target, options.groups)
    this.#schemaUse = new SchemaUse(source)
  }

  progress(): MigrationProgress {
    const started = this.#copier.progress()
    // A partition whose copy has not begun counts too, because it holds back the offsets.
    const names = new Set([...started.map(partitionName), ...(this.#awaited?.ends.keys() ?? [])])
    return { ...progressOf(started, this.#comparison), partitions: names.size }
  }

  /**
   * Copies the records up to the source's current end offsets, and then compares the clusters.
   * @throws SideError if a cluster cannot be used at all; MigrationRefused
   */
  async copy(): Promise<MigrationOutcome> {
    await this.#checkTarget()
    // While producers write, the run reaches only a checkpoint from before its start. A failure is reported below.
    await orProblem(wholeCluster, async () => {
      this.#awaited = await this.#readCheckpoint()
      return []
    })
    const failures = [...(await this.#copyAclsAndTopics()), ...(await this.#copySchemas())]
    await this.#copier.finished()
    failures.push(...(await this.#copyOffsets()))
    await this.#copier.copyDeletions()
    failures.push(...(await this.#copySnapshots()))
    const outcome = await this.#inspect('compacted')
    const causes = new Map(failures.filter(isProblem).map((one) => [resourceKey(one), one]))
    const stopped = this.#recordRemarks()
    const isStopped = new Set(stopped.filter(isProblem).map(resourceKey))
    // Report why a change failed only if the final comparison shows that the change is still needed. Another migration
    // that runs at the same time may have made the change.
    const findings = outcome.findings
      .filter((one) => !isStopped.has(resourceKey(one)))
      .map((one) => (isChange(one) ? (causes.get(resourceKey(one)) ?? difference(one)) : one))
    const remarks = [...new Set(findings), ...stopped]
    const problems = remarks.filter(isProblem).length
    await this.#targetState.report({ hasAgreed: problems === 0, problems })
    // What has failed for the whole cluster explains the differences.
    const said = new Set(remarks.map(({ message }) => message))
    const reasons = failures.filter(
      ({ kind, message }) => problems > 0 && kind === 'cluster' && !said.has(message),
    )
    return { ...outcome, findings: [...remarks, ...reasons] }
  }

  /**
   * Compares the source with the target, including the contents of all records.
   * @throws SideError if a cluster cannot be used at all
   */
  async check(): Promise<MigrationOutcome> {
    const outcome = await this.#inspect('contents')
    return { ...outcome, findings: outcome.findings.map((one) => (isChange(one) ? difference(one) : one)) }
  }

  /**
   * Returns the changes that `copy` would make.
   * @throws SideError if a cluster cannot be used at all
   */
  async plan(): Promise<MigrationOutcome> {
    await this.#checkTarget()
    return this.#inspect('plan')
  }

  /**
   * Copies continuously until `options.signal` aborts, and returns the problems that remain.
   * @throws SideError if a cluster cannot be used at all; MigrationRefused when the migration has ended
   */
  async follow(): Promise<Remark[]> {
    await this.#checkTarget()
    const { signal, followIntervalMs = 0 } = this.#options
    const relaxed = (tookMs: number) => Math.max(followIntervalMs, Math.min(pauseFactor * tookMs, pauseMsMax))
    const close = (tookMs: number) => Math.max(checkpointPauseMs, Math.min(tookMs, checkpointWaitMs))
    let hasFailed = false
    const run = async (part: Part): Promise<void> => {
      const remarks = await part()
      // After one part has ended the run, the others fail only because the caller closes the clusters.
      if (hasFailed) return
      for (const remark of this.#log.update(part, remarks)) await this.#options.report(remark)
    }
    const repeat = async (part: Part, pauseAfter: (tookMs: number) => number, firstPauseMs = 0) => {
      for (let pauseMs = firstPauseMs; !signal.aborted;) {
        await this.#sleep(pauseMs)
        const startMs = this.#nowMs
        await run(part)
        pauseMs = pauseAfter(this.#nowMs - startMs)
      }
    }
    const [topics, schemas] = [() => this.#copyAclsAndTopics(), () => this.#copySchemas()]
    const report = () => orProblem(wholeCluster, () => this.#targetState.report().then(() => []))
    try {
      // The other parts depend on these two. Afterwards, all repeat independently.
      await run(topics)
      await run(schemas)
      await Promise.all([
        repeat(topics, relaxed, followIntervalMs),
        repeat(schemas, relaxed, followIntervalMs),
        repeat(() => this.#copyOffsets(), close),
        repeat(() => this.#copySnapshots(), relaxed),
        repeat(async () => this.#recordRemarks(), relaxed),
        repeat(() => this.#hidden(), relaxed),
        repeat(() => this.#missingSchemas(), relaxed),
        repeat(report, () => Math.min(followIntervalMs, reportPauseMs)),
        run(() => this.#leftBehind()),
      ])
    } catch (error) {
      hasFailed = true
      if (!signal.aborted) throw error
    }
    return this.#log.problems
  }

  get #isFollowing(): boolean {
    return this.#options.followIntervalMs !== undefined
  }

  /** Whether to copy topics, configs, ACLs, snapshots and schemas. */
  get #copiesSettings(): boolean {
    return this.#targetState.phase === 'copying'
  }

  get #checksSchemas(): boolean {
    return this.#options.source.registry === null && this.#options.omitsSchemas !== true
  }

  get #nowMs(): number {
    return this.#options.source.cluster.clock.monotonic()
  }

  #sleep(ms: number): Promise<void> {
    const { source, signal } = this.#options
    return source.cluster.runInScope('migrate', { signal }, ({ scope }) => scope.sleep(ms))
  }

  #checkTarget(): Promise<void> {
    return this.#options.target.call('ClusterAction on the cluster to import records', () =>
      this.#copier.checkTarget(),
    )
  }

  async #copySchemas(): Promise<Remark[]> {
    return this.#isProtected && this.#copiesSettings
      ? this.#apply(await this.#schemaFindings(), 'in order')
      : []
  }

  /**
   * Copies the ACLs, and then the topics. The list of topics is read before the ACLs are read. Otherwise a topic that
   * was created between the two reads could be copied without its ACLs.
   */
  #copyAclsAndTopics(): Promise<Remark[]> {
    return orProblem(wholeCluster, async () => {
      const list = await this.#listTopics()
      await this.#targetState.claim(list)
      if (!this.#copiesSettings) {
        // The records of a topic whose configs differ might be compacted or deleted, so its copy does not start.
        const findings = await this.#topicFindings(list)
        const unready = new Set(findings.filter(({ type }) => type !== 'note').map(resourceKey))
        this.#copier.add(sharedPartitions(list.pairs.filter((pair) => !unready.has(resourceKey(pair)))))
        return this.#targetState.remarks
      }
      const remarks = await this.#apply(await this.#aclFindings(list), 'in order')
      this.#isProtected = !remarks.some((one) => isProblem(one) && one.kind === 'cluster')
      return [...remarks, ...(this.#isProtected ? await this.#copyTopics(list) : [waitsForAcls])]
    })
  }

  /**
   * Creates and configures the topics in the target, and then starts copying their records. The configs must come
   * first, because a target topic with outdated configs might compact or delete the copied records.
   */
  async #copyTopics(list: TopicList): Promise<Remark[]> {
    const findings = await this.#topicFindings(list)
    const remarks = await this.#apply(findings, 'concurrently')
    const listed = new Set(list.pairs.map(resourceKey))
    const current = findings.some(isChange) ? await this.#listTopics() : list
    const pairs = current.pairs.filter((pair) => listed.has(resourceKey(pair)))
    // Plan the failed topics again: a change may have failed only because a concurrent migration applied it first.
    const failed = new Set(remarks.filter(isProblem).map(resourceKey))
    const again = await this.#topicFindings({
      pairs: pairs.filter((pair) => failed.has(resourceKey(pair))),
      remarks: [],
    })
    const unready = new Set(again.filter(({ type }) => type !== 'note').map(resourceKey))
    this.#copier.add(sharedPartitions(pairs.filter((pair) => !unready.has(resourceKey(pair)))))
    return remarks
  }

  #readCheckpoint(): Promise<SourceCheckpoint> {
    return readCheckpoint(
      this.#options.source,
      this.#groups,
      () => this.#listTopics(),
      this.#copier.progress(),
    )
  }

  /** Reads a checkpoint, and commits the newest one whose records are copied. */
  #copyOffsets(): Promise<Remark[]> {
    const behind = (checkpoint: SourceCheckpoint) => partitionsBehind(checkpoint, this.#copier.progress())
    return orProblem(wholeCluster, async () => {
      const latest = await this.#readCheckpoint()
      const oldest = this.#awaited === null ? latest : carryOver(this.#awaited, latest)
      const endMs = this.#nowMs + (this.#isFollowing ? checkpointWaitMs : 0)
      while (this.#nowMs < endMs && behind(oldest).length > 0) await this.#sleep(checkpointPollMs)
      const reached = [latest, oldest].find((checkpoint) => behind(checkpoint).length === 0)
      this.#awaited = reached === undefined ? oldest : reached === latest ? null : latest
      if (reached !== undefined) {
        this.#groupRemarks = await this.#commit(reached)
        return this.#groupRemarks
      }
      const note = `the offsets of groups wait for the earlier records of ${abridged(behind(oldest))}`
      return [...this.#groupRemarks, noteOn(wholeCluster, note)]
    })
  }

  async #commit({ atMs, groups, list, starts }: SourceCheckpoint): Promise<Remark[]> {
    const progress = this.#copier.progress().filter(({ topic }) => this.#targetState.mayAppend(topic))
    const readOnly = new Set(
      progress.filter(({ topic }) => this.#targetState.isReadOnly(topic)).map(partitionName),
    )
    const ranges = new Map(
      [...copiedRanges(progress)].map(([name, range]) => [
        name,
        { ...range, isReadOnly: readOnly.has(name) },
      ]),
    )
    const pairs = this.#copiesSettings ? groups.pairs : groups.pairs.map((pair) => ({ ...pair, configs: [] }))
    const findings = this.#groups.plan({ ...groups, pairs }, ranges)
    const failures = await this.#apply(findings.filter(isChange), 'concurrently')
    this.#reached = { atMs, starts }
    // A group with consumers in the target does not get the source's offsets, so its problem makes the copy age.
    const used = new Set(pairs.filter(({ target }) => target.state !== 'unused').map(resourceKey))
    const ofUsed = findings.filter((one) => used.has(resourceKey(one)))
    if (![...failures, ...ofUsed, ...groups.remarks, ...list.remarks].some(isProblem))
      this.#completeAsOfMs = atMs
    return [...findings.filter((one): one is Remark => !isChange(one)), ...failures]
  }

  /**
   * Copies the snapshots (an application's saved state at an offset). They follow a checkpoint, because a snapshot
   * marks work as done too, and lets the target delete the records that no known group still needs.
   */
  #copySnapshots(): Promise<Remark[]> {
    const { followIntervalMs = 0 } = this.#options
    // Discards continue meanwhile, or the target would delete the records before a wrong snapshot.
    const untilCheckpoint = async (sinceMs: number): Promise<void> => {
      for (let checkedMs = this.#nowMs; this.#isFollowing && this.#reached.atMs < sinceMs;) {
        await this.#sleep(checkpointPauseMs)
        if (this.#nowMs - checkedMs < Math.max(followIntervalMs, checkpointWaitMs)) continue
        await this.#copyDiscards()
        checkedMs = this.#nowMs
      }
    }
    return orProblem(wholeCluster, async () => {
      await untilCheckpoint(0)
      const findings = await this.#copyDiscards()
      if (findings.some(isChange)) await untilCheckpoint(this.#nowMs)
      const isDue = this.#copiesSettings && this.#reached.atMs > -Infinity
      const remarks = isDue ? await this.#apply(findings, 'in order') : []
      this.#hasSnapshots ||= !remarks.some(isProblem)
      return remarks
    })
  }

  /** Repeats the source's discards of snapshots, and returns all other findings about snapshots. */
  async #copyDiscards(): Promise<MigrationFinding[]> {
    if (!this.#copiesSettings) return []
    const { source, target } = this.#options
    const { pairs } = await this.#listTopics()
    const findings = await findSnapshotChanges(source, target, pairs, copiedRanges(this.#copier.progress()))
    const failures = await this.#apply(findings.filter(isDiscard), 'in order')
    return [...failures, ...findings.filter((one) => !isDiscard(one))]
  }

  /**
   * Applies the changes. Returns the notes and problems among `findings`, plus a problem for each change that failed.
   */
  async #apply(findings: readonly MigrationFinding[], order: 'in order' | 'concurrently'): Promise<Remark[]> {
    const applyOne = async (one: Change): Promise<never[]> => {
      await one.apply()
      if (one.kind === 'group' && this.#reportedGroups.has(one.name)) return []
      if (one.kind === 'group') this.#reportedGroups.set(one.name, true)
      await this.#options.report(one)
      return []
    }
    const changes = findings.filter(isChange)
    const remarks = findings.filter((one): one is Remark => !isChange(one))
    for (const batch of order === 'in order' ? changes.map((one) => [one]) : [changes])
      remarks.push(...(await forEachResource(batch, applyOne)))
    return remarks
  }

  /** Compares the source and the target without writing to either. */
  async #inspect(depth: 'plan' | 'compacted' | 'contents'): Promise<MigrationOutcome> {
    const { source, target } = this.#options
    const list = await this.#listTopics()
    const settings = [...(await this.#aclFindings(list)), ...(await this.#schemaFindings())]
    const topics = await this.#topicFindings(list)
    const groups = await this.#groups.read(list.pairs.map(({ name }) => name))
    const comparisons = await this.#compare(sharedPartitions(list.pairs), depth === 'plan' ? 'ends' : depth)
    const missing = missingPartitions(list.pairs)
    const records =
      depth === 'plan' ? await planRecords(source, comparisons, missing) : compareRecords(comparisons)
    const offsets = this.#groups.plan(groups, records.ranges)
    const findings = [
      ...settings,
      ...topics,
      ...records.findings,
      ...offsets,
      ...(depth === 'plan' ? await this.#missingRights(list, offsets.filter(isChange)) : []),
      ...(await this.#hidden()),
      ...(await this.#missingSchemas()),
      ...runningGroups(groups),
      ...(await findSnapshotChanges(source, target, list.pairs, records.ranges)),
      ...(await this.#leftBehind()),
    ]
    return {
      findings,
      topics: list.pairs.length,
      partitions: comparisons.length + missing.length,
      groups: groups.pairs.length,
    }
  }

  #compare(partitions: readonly TopicPartition[], depth: ComparisonDepth): Promise<PartitionComparison[]> {
    const comparison = { done: 0, total: partitions.length }
    this.#comparison = comparison
    return this.#copier.compare(partitions, depth, () => comparison.done++)
  }

  #listTopics(): Promise<TopicList> {
    const { source, target, topics } = this.#options
    return listTopics(source, target, topics)
  }

  async #topicFindings({ pairs, remarks }: Omit<TopicList, 'others'>): Promise<MigrationFinding[]> {
    const { source, target, replicationFactor } = this.#options
    return [
      ...remarks,
      ...(await findTopicChanges({ source, target, copier: this.#copier, replicationFactor }, pairs)),
    ]
  }

  async #aclFindings(list: TopicList): Promise<MigrationFinding[]> {
    const { source, target, topics, groups, copiesAcls, keptPrincipals } = this.#options
    if (!copiesAcls) return []
    return orProblem(wholeCluster, async () => {
      const features = await source.call('a connection', (admin) => admin.describeFeatures())
      const listed = groups.isEverything
        ? []
        : await source.call('Describe on the groups', (admin) => admin.listGroups())
      const selected = {
        Topic: { selection: topics, names: list.pairs.map(({ name }) => name) },
        Group: {
          selection: groups,
          names: listed.map(({ groupId }) => groupId).filter((name) => groups.has(name)),
        },
      }
      const comparesHostsAsText = findFeatureLevel(features) === undefined
      const isKept = (principal: string): boolean => keptPrincipals?.has(principal) === true
      return findAclChanges(source, target, { selected, comparesHostsAsText, isKept }, this.#seenAcls, () =>
        findForeignTopics(this.#copier, list),
      )
    })
  }

  async #schemaFindings(): Promise<MigrationFinding[]> {
    const { source, target } = this.#options
    return source.registry === null ? [] : orProblem(wholeRegistry, () => findSchemaChanges(source, target))
  }

  async #missingSchemas(): Promise<Remark[]> {
    if (!this.#checksSchemas) return []
    return orProblem(wholeRegistry, async () =>
      this.#schemaUse.findProblems((await this.#listTopics()).pairs),
    )
  }

  #leftBehind(): Promise<Remark[]> {
    return findLeftBehind(this.#options.source, this.#options.target)
  }

  #hidden(): Promise<Remark[]> {
    const { source, topics, groups } = this.#options
    return findHidden(source, topics, groups)
  }

  /**
   * Checks the permissions that are needed only to copy records and offsets, so that a dry run reports missing ones.
   */
  async #missingRights({ pairs }: TopicList, groups: readonly Resource[]): Promise<Remark[]> {
    const unreadable = await forEachResource(pairs, async (pair) => {
      const problem = await this.#copier.checkSource(pair.name)
      return problem === null ? [] : [problemWith(pair, problem.message)]
    })
    return [...unreadable, ...(await findForbiddenGroups(this.#options.target, groups))]
  }

  #recordRemarks(): Remark[] {
    return this.#copier.progress().flatMap((one) => remarksOn(one, this.#isFollowing))
  }
}

const difference = (one: Change): Remark =>
  problemWith(one, `it differs in the target; a run would ${one.message}`)
