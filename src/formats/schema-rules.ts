/**
 * The rules that a registered schema can carry. lograft executes none of them.
 * @source https://docs.confluent.io/platform/current/schema-registry/fundamentals/data-contracts.html
 */

/** A rule of a data contract. It may have further fields, which only serializers read. */
export interface Rule {
  readonly name: string
  readonly kind: string
  readonly mode: string
  readonly type?: string
  readonly disabled?: boolean
}

export const phases = ['migrationRules', 'domainRules', 'encodingRules'] as const

export type RuleSet = { readonly [Phase in (typeof phases)[number]]?: readonly Rule[] } & {
  readonly enableAt?: string
}

export const rulesOf = (ruleSet: RuleSet | undefined): Rule[] =>
  phases.flatMap((phase) => ruleSet?.[phase] ?? [])

/** Returns the name of a rule by which serializers encrypt a value or some of its fields. */
export const encryptionRuleOf = (ruleSet: RuleSet | undefined): string | undefined =>
  rulesOf(ruleSet).find(({ type = '', disabled }) => /^ENCRYPT/i.test(type) && disabled !== true)?.name
