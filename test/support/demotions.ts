/** Finds false alarms: demotions of brokers to which a benchmark or the soak has done no harm. */
import type { BrokerProcess } from './broker-process.ts'

export const demotionEvent = 'broker.degraded'

/** Returns a line for each broker that has been demoted, with the time and cause of the events that it still holds. */
export function demotionsOf(brokers: readonly Pick<BrokerProcess, 'id' | 'events' | 'counts'>[]): string[] {
  return brokers
    .filter(({ counts }) => counts.has(demotionEvent))
    .map(({ id, events }) => {
      const details = events
        .filter(({ event }) => event === demotionEvent)
        .map(({ time, msg }) => `at ${new Date(time).toISOString()}, ${msg}`)
      return [`healthy broker ${id} was demoted`, ...details].join('; ')
    })
}
