import type { ProduceCircumstances, ProduceRules, TopicRules } from '../../src/records/produce-rules.ts'

export const nowMs = 1_700_000_000_000
export const hour = 3_600_000

export type RuleChanges = Partial<TopicRules & ProduceCircumstances>

/** The rules of a topic without special configs, with these changes. */
export function rulesWith(changes: RuleChanges = {}): ProduceRules {
  return {
    partition: 'events-0',
    topic: {
      maxBatchBytes: 1 << 20,
      timestampType: 'CreateTime',
      timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
      timestampAfterMaxMs: hour,
      expandedBytesMax: 1 << 20,
      recordBytesMax: Infinity,
      compression: null,
      validatesCompressed: true,
      needsKeys: false,
      needsSchemaIds: false,
      retentionMs: Infinity,
      ...changes,
    },
    request: { version: 9, nowMs, ...changes },
  }
}
