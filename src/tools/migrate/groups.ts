/** Plans the copy of group offsets and group configs. The migration reads offsets without joining the groups. */
import type { ConfigEntry, GroupListing } from '../../../client/client.ts'
import {
  alterStartOffsets,
  commitOffsets,
  configOfEach,
  outsideGroup,
  startOffsets,
  storedOffsets,
} from '../../../client/internal.ts'
import { groupConfigRows } from '../../config/group-settings.ts'
import { queueConfig } from '../../protocol/queues.ts'
import {
  changeTo,
  counted,
  forEachResource,
  type MigrationFinding,
  noteOn,
  problemWith,
  type Remark,
  type Resource,
} from './findings.ts'
import { listSourceGroups } from './group-list.ts'
import { type CopiedRange, type GroupOffset, planOffsets, type TargetGroup } from './offset-plan.ts'
import type { NameSelection } from './selection.ts'
import type { Side } from './side.ts'

/**
 * A group as it exists in the source and in the target. A group is migrated if it has offsets in a topic that the user
 * has selected, or if it is the share group of a selected job queue.
 */
interface GroupPair extends Resource {
  readonly type: GroupListing['type']
  readonly hasSourceMembers: boolean
  readonly source: readonly GroupOffset[]
  readonly target: Omit<TargetGroup, 'copied'>
  /** The configs that the group overrides in the source and that have a different value in the target. */
  readonly configs: readonly ConfigEntry[]
}

export interface GroupList {
  readonly pairs: readonly GroupPair[]
  readonly remarks: readonly Remark[]
}

const groupNamed = (name: string): Resource => ({ kind: 'group', name })
const hasMembers = (group: GroupListing | undefined): boolean =>
  !['Empty', 'Dead', ''].includes(group?.state ?? '')

export class Groups {
  readonly #source: Side
  readonly #target: Side
  readonly #selection: NameSelection
  /** For each group, the offsets in the target that were up to date after the last `plan`, keyed by partition name. */
  #copied = new Map<string, TargetGroup['copied']>()

  constructor(source: Side, target: Side, selection: NameSelection) {
    this.#source = source
    this.#target = target
    this.#selection = selection
  }

  /**
   * Reads from both clusters the groups that the user has selected, with their offsets in `topics`.
   * @throws SideError if the groups of a cluster cannot be listed
   */
  async read(topics: readonly string[]): Promise<GroupList> {
    const [{ groups: inSource, gaps }, inTarget, queues] = await Promise.all([
      listSourceGroups(this.#source, this.#selection),
      listGroups(this.#target),
      queuesAmong(this.#source, topics),
    ])
    const selectedTopics = new Set(topics)
    // Include the share group of each job queue. Such a group has configs to copy even before a consumer has joined it.
    const names = [...new Set([...inSource.keys(), ...queues])]
    // Include target groups that no consumer has joined: they may be copies of groups since deleted in the source.
    const copies = [...inTarget.values()].filter(
      ({ type, protocolType }) => type !== 'share' && protocolType === '',
    )
    const selected = [...new Set([...names, ...copies.map(({ groupId }) => groupId)])]
      .filter((name) => this.#selection.has(name))
      .map(groupNamed)
    const found = await forEachResource(selected, async ({ name }): Promise<GroupPair[]> => {
      const [listed, present] = [inSource.get(name), inTarget.get(name)]
      // Read the target first. Otherwise a concurrent migration could make the target look ahead of the source.
      const offsets = await offsetsOf(this.#target, present)
      const source = (await offsetsOf(this.#source, listed)).filter(({ topic }) => selectedTopics.has(topic))
      const type = listed?.type ?? (queues.includes(name) ? 'share' : 'classic')
      const isUsed =
        present !== undefined &&
        present.type !== 'share' &&
        (present.protocolType !== '' || offsets.some(({ leaderEpoch }) => leaderEpoch >= 0))
      const state = hasMembers(present) ? 'active' : isUsed ? 'used' : 'unused'
      const hasCopiedOffsets = state === 'unused' && offsets.some(({ topic }) => selectedTopics.has(topic))
      if (source.length === 0 && !hasCopiedOffsets && !queues.includes(name)) return []
      const configs = type === 'classic' ? [] : await this.#differingConfigs(name)
      return [
        {
          ...groupNamed(name),
          type,
          hasSourceMembers: hasMembers(listed),
          source,
          target: { offsets, state },
          configs,
        },
      ]
    })
    const unmatched = this.#selection
      .unmatched(names)
      .map((name) =>
        problemWith(groupNamed(name), 'the source has no such group, or its user needs Describe on it'),
      )
    return {
      pairs: found.filter((one) => 'source' in one),
      remarks: [...found.filter((one) => 'message' in one), ...unmatched, ...gaps],
    }
  }

  /** @param ranges how far each partition has been copied, keyed by partition name */
  plan({ pairs, remarks }: GroupList, ranges: ReadonlyMap<string, CopiedRange>): MigrationFinding[] {
    this.#copied = new Map(pairs.map(({ name }) => [name, this.#copied.get(name) ?? new Map()]))
    return [...remarks, ...pairs.flatMap((pair) => this.#planGroup(pair, ranges))]
  }

  #planGroup(pair: GroupPair, ranges: ReadonlyMap<string, CopiedRange>): MigrationFinding[] {
    const { name, type } = pair
    const source = type === 'share' ? pair.source.filter(({ offset }) => offset >= 0) : pair.source
    const target = { ...pair.target, offsets: pair.target.offsets.filter(({ offset }) => offset !== -1) }
    const { commits, copied, notes, problems } = planOffsets(
      source,
      { ...target, copied: this.#copied.get(name) ?? new Map() },
      ranges,
    )
    const known = pair.configs.filter((config) => groupConfigRows.has(config.name))
    const findings: MigrationFinding[] = [
      ...problems.map((text) => problemWith(pair, text)),
      ...[...notes, ...notesOn(pair)].map((text) => noteOn(pair, text)),
    ]
    if (commits.length === 0) this.#copied.set(name, copied)
    const summary = [
      ...(known.length > 0
        ? [`set ${known.map((config) => `${config.name}=${config.value}`).join(', ')}`]
        : []),
      ...(commits.length > 0 ? [`commit ${counted(commits.length, 'offset')}`] : []),
    ]
    if (summary.length === 0) return findings
    const apply = async (): Promise<void> => {
      if (known.length > 0) await alterConfigs(this.#target, name, known)
      if (commits.length > 0) await commit(this.#target, pair, commits)
      this.#copied.set(name, copied)
    }
    return [changeTo(pair, summary.join(' and '), apply), ...findings]
  }

  async #differingConfigs(name: string): Promise<ConfigEntry[]> {
    const of = (side: Side) =>
      side.call('DescribeConfigs on the group', (admin) => admin.describeConfigs({ type: 'group', name }))
    const own = (await of(this.#source)).filter(({ source }) => source === 'group')
    const present = own.length === 0 ? [] : await of(this.#target)
    return own.filter(
      ({ name, value }) => !present.some((other) => other.name === name && other.value === value),
    )
  }
}

export const runningGroups = ({ pairs }: GroupList): Remark[] =>
  pairs
    .filter(({ hasSourceMembers }) => hasSourceMembers)
    .map((pair) => noteOn(pair, 'it has members in the source, so its offsets may still change'))

function notesOn({ type, source, configs }: GroupPair): string[] {
  const notes = configs
    .filter(({ name }) => !groupConfigRows.has(name))
    .map(({ name }) => `the config ${name} is not copied: lograft does not support it`)
  if (type === 'streams')
    notes.push('lograft has no streams groups: start the application with group.protocol=classic')
  if (type === 'share' && source.length > 0)
    notes.push(
      'only its start offsets are copied, so later records that it has finished or failed are delivered anew',
    )
  if (type === 'share' && source.some(({ offset }) => offset < 0))
    notes.push('it has no start offset in some partitions, where share.auto.offset.reset then applies')
  return notes
}

async function listGroups(side: Side): Promise<Map<string, GroupListing>> {
  const groups = await side.call('Describe on the groups', (admin) => admin.listGroups())
  return new Map(groups.map((group) => [group.groupId, group]))
}

async function queuesAmong(source: Side, topics: readonly string[]): Promise<string[]> {
  const values = await source.callCluster('DescribeConfigs on the topics', (cluster) =>
    configOfEach(cluster, 'topic', topics, queueConfig),
  )
  return topics.filter((name) => values.get(name) === 'true')
}

async function offsetsOf(
  side: Side,
  group: GroupListing | undefined,
): Promise<(GroupOffset & { readonly leaderEpoch: number })[]> {
  if (group === undefined) return []
  return side.callCluster('Describe on the group', async (cluster) => {
    if (group.type === 'share')
      return (await startOffsets(cluster, group.groupId)).map((row) => ({
        ...row,
        metadata: '',
        leaderEpoch: -1,
      }))
    // Read the committed offsets without waiting for open transactions to end (`requireStable` is false). An
    // exactly-once application nearly always has a transaction open.
    const offsets = await storedOffsets(cluster, group.groupId, null, false)
    return offsets.map((row) => ({ ...row, metadata: row.metadata ?? '' }))
  })
}

function alterConfigs(target: Side, name: string, configs: readonly ConfigEntry[]): Promise<void> {
  const changes = Object.fromEntries(configs.map((config) => [config.name, config.value]))
  return target.call('AlterConfigs on the group', (admin) =>
    admin.alterConfigs({ type: 'group', name }, changes),
  )
}

/** Commits a group's offsets in the target. The coordinator rejects the commit if a member has joined meanwhile. */
function commit(target: Side, { name, type }: GroupPair, commits: readonly GroupOffset[]): Promise<void> {
  // Omit the source's leader epochs. A consumer would wait forever for an epoch that the target has not reached.
  const offsets = commits.map(({ topic, partition, offset, metadata }) => ({
    topic,
    partition,
    offset,
    metadata,
  }))
  return target.callCluster('Read on the group and on its topics', (cluster) =>
    type === 'share'
      ? alterStartOffsets(cluster, name, offsets)
      : cluster.retry(`offsets of group ${name}`, () => commitOffsets(cluster, outsideGroup(name), offsets)),
  )
}
