/** Compares the configs of a queue's group with those that a file declares, and with those of a new queue. */
import type { Admin } from '../../../client/client.ts'
import { queueGroupDefaults } from '../../../client/internal.ts'
import { copyRecordConfig, deadLetterTopicConfig } from '../../config/group-settings.ts'
import type { GroupConfigs } from './declaration.ts'
import { becomesQueue, isSame, type TopicDifference } from './topic-difference.ts'

type StoredConfigs = Readonly<Record<string, string>>

/** Pruning spares these, because they decide where failed jobs are kept and who can read them. */
const protective = [deadLetterTopicConfig, copyRecordConfig]

const isSameOrUnset = (name: string, wanted: string | null, stored: string | undefined): boolean =>
  wanted === null ? stored === undefined : isSame(name, wanted, stored)

/** Reads the configs that are set on the group itself. @throws KafkaError */
export async function readGroupConfigs(admin: Admin, queue: string): Promise<StoredConfigs> {
  const entries = await admin.describeConfigs({ type: 'group', name: queue })
  const own = entries.filter(({ source }) => source === 'group')
  return Object.fromEntries(own.map(({ name, value }) => [name, value ?? '']))
}

/** Returns the configs in which a group differs from that of a new queue, sorted by name. */
export function customGroupConfigs(queue: string, stored: StoredConfigs): GroupConfigs {
  const defaults = queueGroupDefaults(queue)
  const names = Object.keys({ ...defaults, ...stored }).sort()
  const custom = names.filter((name) => !isSameOrUnset(name, defaults[name] ?? null, stored[name]))
  return Object.fromEntries(custom.map((name) => [name, stored[name] ?? null]))
}

/**
 * Adds the difference of the queue's group, if the file declares its configs.
 * @param prunes whether the configs that the file omits go back to those of a new queue
 * @throws KafkaError
 */
export async function withGroupDifference(
  admin: Admin,
  difference: TopicDifference,
  prunes: boolean,
): Promise<TopicDifference> {
  const { name: queue, groupConfigs: declared } = difference.declared
  if (declared === undefined) return difference
  const defaults = queueGroupDefaults(queue)
  const isNew = becomesQueue(difference)
  const stored = { ...(isNew && defaults), ...(await readGroupConfigs(admin, queue)) }
  const omitted = Object.entries(customGroupConfigs(queue, stored)).filter(
    ([name]) => !Object.hasOwn(declared, name),
  )
  const pruned = omitted.map(([name]) => name).filter((name) => prunes && !protective.includes(name))
  const wanted = { ...declared, ...Object.fromEntries(pruned.map((name) => [name, defaults[name] ?? null])) }
  const changes = Object.entries(wanted)
    .filter(([name, to]) => isNew || !isSameOrUnset(name, to, stored[name]))
    .map(([name, to]) => ({ name, from: isNew ? null : (stored[name] ?? null), to }))
  const kept = Object.fromEntries(omitted.filter(([name]) => !pruned.includes(name)))
  return { ...difference, group: { changes, kept } }
}

/**
 * Gives a group the configs of its plan. It has to follow each setup of the queue, which restores the defaults that the
 * file unsets. @throws KafkaError
 */
export async function alterGroup(
  admin: Admin,
  { declared, group }: TopicDifference,
  options: { readonly validateOnly: boolean },
): Promise<void> {
  const changes = Object.fromEntries((group?.changes ?? []).map(({ name, to }) => [name, to]))
  const configs = { ...group?.kept, ...declared.groupConfigs, ...changes }
  if (Object.keys(configs).length > 0)
    await admin.alterConfigs({ type: 'group', name: declared.name }, configs, options)
}
