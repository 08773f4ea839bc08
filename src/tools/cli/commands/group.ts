/** `lograft group ...` */

import type {
  GroupDescription,
  GroupOffset,
  GroupType,
  OffsetReset,
  Position,
  TopicPartition,
} from '../../../../client/client.ts'
import { groupByTopic, partitionName, partitionsOf } from '../../../../client/internal.ts'
import { describeLag, totalLags } from '../../../operations/group-lag.ts'
import { resetGroup, type TopicSelection } from '../../../operations/reset-offsets.ts'
import { type ConfirmFlags, confirmOnCluster, willAsk } from '../confirm.ts'
import { deleteEach } from '../delete-each.ts'
import { UsageError } from '../errors.ts'
import { count, dashIfUnknown, named, nullIfUnknown } from '../format.ts'
import { jobsOf, printJobs } from '../group-jobs.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface ListFlags extends ClientFlags {
  readonly type?: GroupType
  readonly lag?: boolean
}

const lagWaitMs = 5_000
const lagMarks = { none: '-', unknown: '?' }

export function runGroupList(flags: ListFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const groups = await client.admin().listGroups(flags.type === undefined ? {} : { types: [flags.type] })
    const hasLag = flags.lag ?? (process.stdout.isTTY && flags.json !== true)
    // Lags that no flag has asked for must not delay the list for long.
    const limit = flags.lag === true ? {} : { signal: AbortSignal.timeout(lagWaitMs) }
    const found = await totalLags(client.admin(limit), hasLag ? groups : [])
    const failures = found.filter((lag) => typeof lag === 'object')
    const cause =
      failures[0]?.code === 'ABORTED' ? 'it took too long; --lag waits for it' : failures[0]?.message
    if (cause !== undefined)
      printWarning(`the lag of ${count(failures.length, 'group')} is unknown: ${cause}`)
    const lags = found.map((lag) => (typeof lag === 'object' ? 'unknown' : lag))
    if (flags.json === true) {
      for (const [at, { groupId: group, ...rest }] of groups.entries())
        await printJson({ group, ...rest, lag: typeof lags[at] === 'string' ? null : lags[at] })
      return
    }
    if (groups.length === 0) return print('no groups')
    return printTable(
      ['GROUP', 'STATE', 'PROTOCOL', 'TYPE', ...(hasLag ? ['LAG'] : [])],
      groups.map(({ groupId, state, protocolType, type }, at) => {
        const lag = lags[at]
        const row = [groupId, state, protocolType || '-', type]
        return lag === undefined ? row : [...row, typeof lag === 'string' ? lagMarks[lag] : lag]
      }),
    )
  })
}

export function runGroupDescribe(
  groupId: string,
  flags: ClientFlags & { readonly members?: boolean; readonly jobs?: boolean },
): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const group = await admin.describeGroup(groupId)
    const hasJobs = flags.jobs ?? (group.type === 'share' && process.stdout.isTTY && flags.json !== true)
    const [{ partitions: offsets, warnings }, jobs] = await Promise.all([
      describeLag(admin, group),
      hasJobs ? jobsOf(admin, group, flags.jobs === true) : undefined,
    ])
    for (const warning of warnings) printWarning(warning)
    if (flags.json === true) {
      const { groupId: name, members, ...rest } = group
      const partitions = offsets.map((row) => ({ ...toJson(row), overtaken: row.overtaken }))
      return printJson({ group: name, ...rest, members, partitions, jobs })
    }
    const assignor = group.protocol === '' ? '' : `, ${group.protocol}`
    const members = count(group.members.length, 'member')
    const type = group.type === 'classic' ? '' : `, ${group.type} group in epoch ${group.groupEpoch}`
    await print(
      `group ${groupId}  ${group.state}, ${members}${assignor}, coordinator ${group.coordinator}${type}`,
    )
    if (jobs !== undefined) await printJobs(jobs)
    if (flags.members === true) return printMembers(group)
    if (group.type === 'share') return printShareOffsets(group, offsets)
    if (offsets.length === 0) return print('  no committed offsets')
    return printTable(
      ['  TOPIC', 'PARTITION', 'COMMITTED', 'END', 'LAG', 'MEMBER', 'HOST'],
      offsets.map((row) => [
        `  ${row.topic}`,
        row.partition,
        dashIfUnknown(row.committed),
        dashIfUnknown(row.end),
        dashIfUnknown(row.lag),
        row.member?.memberId ?? '-',
        row.member?.host ?? '-',
      ]),
      ['MEMBER'],
    )
  })
}

function printShareOffsets({ members }: GroupDescription, offsets: readonly GroupOffset[]): Promise<void> {
  if (offsets.length === 0) return print('  no offsets')
  const counts = new Map<string, number>()
  for (const name of members.flatMap(({ assignment }) => assignment.map(partitionName)))
    counts.set(name, (counts.get(name) ?? 0) + 1)
  return printTable(
    ['  TOPIC', 'PARTITION', 'START', 'END', 'LAG', 'MEMBERS'],
    offsets.map((row) => [
      `  ${row.topic}`,
      row.partition,
      ...[row.committed, row.end, row.lag].map(dashIfUnknown),
      counts.get(partitionName(row)) ?? 0,
    ]),
  )
}

function printMembers({ members }: GroupDescription): Promise<void> {
  if (members.length === 0) return print('  no members')
  return printTable(
    ['  MEMBER', 'INSTANCE', 'CLIENT', 'HOST', 'EPOCH', 'PARTITIONS', 'TARGET'],
    members.map((member) => {
      const [present, target] = [listPartitions(member.assignment), listPartitions(member.targetAssignment)]
      const { memberId, groupInstanceId, clientId, host, memberEpoch } = member
      const identity = [`  ${memberId}`, groupInstanceId ?? '-', clientId || '-', host]
      return [...identity, dashIfUnknown(memberEpoch), present, target === present ? 'same' : target]
    }),
  )
}

/** Returns 'orders:0,1;returns:2'. */
function listPartitions(partitions: readonly TopicPartition[]): string {
  const topics = [...groupByTopic(partitions)].map(
    ([topic, list]) => `${topic}:${list.map(({ partition }) => partition).sort((a, b) => a - b)}`,
  )
  return topics.sort().join(';') || '-'
}

function toJson({ topic, partition, committed, end, lag, member }: GroupOffset) {
  return {
    topic,
    partition,
    committed: nullIfUnknown(committed),
    end: nullIfUnknown(end),
    lag: nullIfUnknown(lag),
    memberId: member?.memberId ?? null,
  }
}

interface ResetOffsetsFlags extends ClientFlags, ConfirmFlags {
  readonly to?: Position
  readonly shiftBy?: number
  readonly topic?: readonly TopicSelection[]
  readonly type?: GroupType
  readonly dryRun?: boolean
}

export function runGroupResetOffsets(group: string, flags: ResetOffsetsFlags): Promise<void> {
  const to = flags.shiftBy === undefined ? flags.to : { shiftBy: flags.shiftBy }
  if (to === undefined) throw new UsageError('group reset-offsets needs --to or --shift-by')
  return withClient(flags, async (client) => {
    const { topic: topics, type, dryRun = false } = flags
    const reset = (dryRun: boolean, previewed?: readonly OffsetReset[]) =>
      resetGroup(client.admin(), group, topics, { to, dryRun, previewed, ...(type && { type }) })
    const previewed = !dryRun && willAsk(flags) ? await reset(true) : undefined
    if (previewed !== undefined && previewed.length > 0) {
      await printResets(previewed)
      await confirmOnCluster(`reset these offsets of group ${group}?`, flags)
    }
    const resets = await reset(dryRun, previewed)
    if (flags.json === true) {
      for (const { topic, partition, from, to: offset } of resets) {
        await printJson({ group, topic, partition, from: nullIfUnknown(from), to: offset, dryRun })
      }
      return
    }
    if (resets.length === 0) {
      return print(
        `nothing was changed: group ${group} has no committed offsets; name its topics with --topic`,
      )
    }
    if (dryRun) await print('dry run: nothing was changed')
    return printResets(resets)
  })
}

function printResets(resets: readonly OffsetReset[]): Promise<void> {
  return printTable(
    ['TOPIC', 'PARTITION', 'FROM', 'TO'],
    resets.map(({ topic, partition, from, to: offset }) => [topic, partition, dashIfUnknown(from), offset]),
  )
}

export function runGroupDeleteOffsets(
  group: string,
  topics: readonly string[],
  flags: ClientFlags & ConfirmFlags,
): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const described = await admin.describeTopics(topics)
    await confirmOnCluster(`delete the offsets of group ${group} in ${named('topic', topics)}?`, flags)
    await admin.deleteOffsets(group, partitionsOf(described))
    for (const { name: topic } of described) {
      if (flags.json === true) await printJson({ group, topic, deleted: true })
      else await print(`deleted the offsets of group ${group} in topic ${topic}`)
    }
  })
}

export function runGroupDelete(
  groupIds: readonly string[],
  flags: ClientFlags & ConfirmFlags,
): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    await confirmOnCluster(`delete ${named('group', groupIds)} with all offsets?`, flags)
    return deleteEach('group', groupIds, flags, (group) => admin.deleteGroups([group]))
  })
}
