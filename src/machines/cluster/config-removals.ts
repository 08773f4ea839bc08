/** Which configs an alteration removes from a topic, a group or a broker. Protective ones go only on purpose. */

export interface ConfigAlteration {
  readonly set: ReadonlyMap<string, string>
  readonly remove: readonly string[]
  /** Whether to remove every config that `set` does not name, as AlterConfigs does. */
  readonly replace: boolean
  /**
   * True if the request comes from a client other than lograft's own. Such a client may remove the configs of queues and
   * snapshots only because it does not recognize them, so the configs that protect their records are kept.
   */
  readonly isGuarded?: boolean
}

export interface RemainingConfigs {
  /** The configs to which the alteration adds those that it sets. */
  readonly remaining: Map<string, string>
  /** The protective configs among them that the alteration has asked to remove. */
  readonly spared: readonly string[]
}

/** An omission never shows an intent, and a deletion does so only if its sender knows what the config protects. */
export function applyRemovals(
  stored: ReadonlyMap<string, string> | undefined,
  isProtective: (name: string) => boolean,
  { set, remove, replace, isGuarded }: ConfigAlteration,
): RemainingConfigs {
  const remaining = new Map(stored)
  const unwanted = [...remaining.keys()].filter(
    (name) => !set.has(name) && (replace || remove.includes(name)),
  )
  const spared = replace || isGuarded === true ? unwanted.filter(isProtective) : []
  for (const name of unwanted) if (!spared.includes(name)) remaining.delete(name)
  return { remaining, spared }
}
