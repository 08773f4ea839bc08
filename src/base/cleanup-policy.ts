/** What a topic's `cleanup.policy` means for its limits. Brokers, clients and the console share these rules. */

const itemsOf = (policy: string | null | undefined): string[] =>
  (policy ?? '').split(',').map((item) => item.trim())

export const retentionLimits = ['retention.ms', 'retention.bytes'] as const

export const isRetentionLimit = (name: string): boolean => retentionLimits.some((limit) => limit === name)

/** Whether the policy is `snapshot`, with or without `delete`. */
export function hasSnapshotPolicy(policy: string | null | undefined): boolean {
  return itemsOf(policy).includes('snapshot')
}

/**
 * Whether the policy is `snapshot,delete`, whose limits also delete records that no snapshot covers. Such a topic
 * inherits no limit, because a default of the brokers was not chosen with its snapshots in mind.
 */
export function isLimitedSnapshotPolicy(policy: string | null | undefined): boolean {
  return hasSnapshotPolicy(policy) && itemsOf(policy).includes('delete')
}

const undoConfig = 'lograft.snapshot.undo.ms'

/** The configs that `ineffectiveLimits` reads. */
export const limitConfigs: readonly string[] = ['cleanup.policy', ...retentionLimits, undoConfig]

type OwnConfigs = { readonly [name: string]: string | undefined }

/**
 * Returns why lograft's own interfaces refuse a change, or null. The brokers accept it, because migrations, restores and
 * Kafka's tools write back the limits that a topic has.
 * @param before the configs that are set on the topic itself, as are those of `after`
 */
export function refusalOfLimits(before: OwnConfigs, after: OwnConfigs): string | null {
  const policy = after['cleanup.policy']
  if (!hasSnapshotPolicy(policy) || isLimitedSnapshotPolicy(policy)) return null
  const name = retentionLimits.find(
    (one) => isLimit(after[one]) && Number(after[one]) !== Number(before[one]),
  )
  return name === undefined
    ? null
    : (ineffectiveLimits({ 'cleanup.policy': policy, [name]: after[name] })[0] ?? null)
}

/**
 * Returns a warning for each limit that does not do what it says.
 * @param own the configs that are set on the topic itself
 */
export function ineffectiveLimits(own: OwnConfigs): string[] {
  const policy = own['cleanup.policy']
  const show = (name: string): string => `${name}=${own[name]}`
  const limits = retentionLimits.filter((name) => isLimit(own[name]))
  const undoMs = Number(own[undoConfig] ?? 0)
  const warnings: string[] = []
  if (policy !== undefined && !itemsOf(policy).includes('delete')) {
    const withDelete = [...itemsOf(policy).filter(Boolean), 'delete'].join()
    const advice = hasSnapshotPolicy(policy)
      ? `To delete records beyond it even if no snapshot covers them, set cleanup.policy=${withDelete}. ` +
        `To keep covered records for a minimum time, set ${undoConfig}`
      : `To delete records beyond it, set cleanup.policy=${withDelete}`
    for (const name of limits)
      warnings.push(`${show(name)} has no effect with cleanup.policy=${policy}. ${advice}`)
  }
  if (undoMs > 0 && !hasSnapshotPolicy(policy))
    warnings.push(`${show(undoConfig)} has no effect without cleanup.policy=snapshot`)
  if (!isLimitedSnapshotPolicy(policy)) return warnings
  if (limits.length === 0)
    warnings.push(
      `the delete in cleanup.policy=${policy} has no effect until retention.ms or retention.bytes is set on the topic`,
    )
  if (limits.includes('retention.ms') && undoMs > Number(own['retention.ms']))
    warnings.push(`${show(undoConfig)} keeps no record beyond ${show('retention.ms')}`)
  return warnings
}

/** Both -1 and Java's largest long stand for no limit. */
export function isLimit(value: string | undefined): boolean {
  return Number(value) >= 0 && Number(value) < Number.MAX_SAFE_INTEGER
}
