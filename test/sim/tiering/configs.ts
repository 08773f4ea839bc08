/** Turns tiering on in a plan. Planted bugs import this, so it must not import the product. */
import type { Plan, TopicPlan } from '../plan.ts'
import type { TieringPlan } from './plan.ts'

export function withTiering(plan: Plan, tiering: TieringPlan): Plan {
  const tiered = { ...plan, tiering }
  const settings = {
    'remote.log.storage.system.enable': true,
    'lograft.remote.delete.delay.ms': 0,
    'lograft.remote.url': 's3://bucket',
    'remote.log.manager.task.interval.ms': 50,
    'log.retention.check.interval.ms': 50,
    // Leaders rarely last for the usual margin, and would delete nothing until the faults have ended.
    remoteNoticeMarginMs: 100,
  }
  return {
    ...tiered,
    settings: { ...plan.settings, ...settings },
    topics: plan.topics.map((topic) => ({
      ...topic,
      configs: tieredConfigs(tiered, topic.configs),
    })),
  }
}

/** The configs of a topic in this run. In a tiered run every topic that is not compacted is tiered, in small segments. */
export function tieredConfigs({ tiering }: Plan, configs: TopicPlan['configs']): TopicPlan['configs'] {
  if (tiering === undefined || configs['cleanup.policy']?.includes('compact') === true) return configs
  return { ...configs, 'segment.bytes': '1024', 'remote.storage.enable': 'true', ...tiering.configs }
}
