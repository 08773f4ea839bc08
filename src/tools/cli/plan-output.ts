/** Shows a plan as text or JSON. `+` marks what is created, `~` what changes, and `!` what needs a confirmation. */
import { withUnit } from '../../operations/declaration/declaration-text.ts'
import type { ApplyPlan, TopicPlan } from '../../operations/declaration/plan.ts'
import type { SchemaChange } from '../../operations/declaration/schema-plan.ts'
import {
  becomesQueue,
  type ConfigChange,
  defaultAfter,
  isChange,
} from '../../operations/declaration/topic-difference.ts'
import { count } from './format.ts'

function isWorthShowing(topic: TopicPlan): boolean {
  return (
    isChange(topic) ||
    topic.notes.length > 0 ||
    Object.keys({ ...topic.kept, ...topic.group?.kept }).length > 0
  )
}

export function planLines({ schemas, topics }: ApplyPlan): string[] {
  return [...schemas.changes.map(schemaLine), ...topics.filter(isWorthShowing).flatMap(topicLines)]
}

function schemaLine(change: SchemaChange): string {
  const { subject } = change.declared
  if (change.kind === 'version') return `+ schema ${subject}: version ${change.version}`
  const { from, to } = change
  return `~ schema ${subject}: compatibility ${from === to ? `${from} (default)` : from} -> ${to}`
}

function topicLines(topic: TopicPlan): string[] {
  const { declared, state, configs, partitions, kept, notes, risks } = topic
  const details = [
    ...(partitions === null ? [] : [`partitions: ${state?.partitions} -> ${partitions}`]),
    ...configs.map((change) => `${change.name}: ${configText(change, topic)}`),
    ...Object.entries(kept).map(
      ([name, value]) => `${name}: ${valueText(name, value)} stays; the file omits it`,
    ),
    ...(becomesQueue(topic) ? ['as a queue, it gets a share group and a dead-letter topic'] : []),
    ...groupLines(topic),
    ...notes,
  ]
  return [
    state === null
      ? `+ topic ${declared.name}${sizeText(topic)}`
      : `${isChange(topic) ? '~' : '='} topic ${declared.name}`,
    ...details.map((line) => `    ${line}`),
    ...risks.map((risk) => `  ! ${risk}`),
  ]
}

function groupLines({ group }: TopicPlan): string[] {
  if (group === undefined) return []
  const text = (name: string, value: string | null) => (value === null ? 'not set' : valueText(name, value))
  return [
    ...group.changes.map(
      ({ name, from, to }) => `${name}: ${from === null ? '' : `${text(name, from)} -> `}${text(name, to)}`,
    ),
    ...Object.entries(group.kept).map(
      ([name, value]) => `${name}: ${text(name, value)} stays; the file omits it`,
    ),
  ].map((line) => `group config ${line}`)
}

function sizeText({ size: { partitions, replicationFactor }, declared: { records } }: TopicPlan): string {
  const parts = [
    partitions !== undefined && count(partitions, 'partition'),
    replicationFactor !== undefined && `replication factor ${replicationFactor}`,
    records.length > 0 && count(records.length, 'record'),
  ].filter(Boolean)
  return parts.length === 0 ? '' : `: ${parts.join(', ')}`
}

function configText({ name, from, isInherited, to }: ConfigChange, topic: TopicPlan): string {
  const asDefault = (value: string | null) =>
    value === null ? 'the default' : `${valueText(name, value)} (default)`
  const after = to === null ? asDefault(defaultAfter(topic, name)) : valueText(name, to)
  return from === null ? after : `${isInherited ? asDefault(from) : valueText(name, from)} -> ${after}`
}

const valueText = (name: string, value: string): string => withUnit(name, value) || "''"

export function planJson({ schemas, topics }: ApplyPlan): object[] {
  return [...schemas.changes.map(schemaJson), ...topics.filter(isWorthShowing).map(topicJson)]
}

function schemaJson(change: SchemaChange): object {
  const { subject } = change.declared
  return change.kind === 'version'
    ? { subject, action: 'register', version: change.version }
    : { subject, action: 'alter', compatibility: { from: change.from, to: change.to } }
}

function changesJson(changes: readonly Pick<ConfigChange, 'name' | 'from' | 'to'>[]): object {
  return Object.fromEntries(changes.map(({ name, from, to }) => [name, { from, to }]))
}

function topicJson(topic: TopicPlan): object {
  const { declared, state, size, partitions, configs, kept, group, notes, risks } = topic
  return {
    topic: declared.name,
    action: state === null ? 'create' : isChange(topic) ? 'alter' : 'none',
    partitions: {
      from: state?.partitions ?? null,
      to: partitions ?? state?.partitions ?? size.partitions ?? null,
    },
    configs: changesJson(configs),
    ...(group !== undefined && { groupConfigs: changesJson(group.changes), groupKept: group.kept }),
    records: state === null ? declared.records.length : 0,
    kept,
    notes,
    risks,
  }
}
