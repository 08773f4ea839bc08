/**
 * Remembers the topics whose creation was refused a moment ago. Clients ask for the metadata of a topic right after
 * they tried to create it. Auto-creation would then create it with the broker's defaults, in place of the properties
 * that were refused. Kafka has no such memory, but responds to that first request with UNKNOWN_TOPIC_OR_PARTITION too.
 */
import { BoundedMap } from '../../base/maps.ts'
import type { Broker } from '../../broker/broker.ts'
import type { RequestContext } from '../handler.ts'

const rememberedMs = 5000
/** The most refusals remembered. Beyond it the oldest are forgotten. */
const topicsMax = 1000

/** For each broker, the time of each refusal by topic and client (`keyOf`). */
const refusals = new WeakMap<Broker, Map<string, number>>()

const keyOf = ({ clientHost, clientId }: RequestContext, topic: string) =>
  `${topic} ${clientHost} ${clientId ?? ''}`

export function rememberRefusedTopic(context: RequestContext, topic: string): void {
  const { broker, arrivedMs } = context
  const known = refusals.get(broker) ?? new BoundedMap<string, number>(topicsMax)
  refusals.set(broker, known)
  known.set(keyOf(context, topic), arrivedMs)
}

/** Whether the creation of `topic` by this client was refused a moment ago. */
export function isRefusedTopic(context: RequestContext, topic: string): boolean {
  const refusedMs = refusals.get(context.broker)?.get(keyOf(context, topic))
  return refusedMs !== undefined && Math.abs(context.arrivedMs - refusedMs) < rememberedMs
}
