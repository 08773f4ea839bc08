/**
 * The brokers that Metadata and DescribeCluster list (decision 26). librdkafka discards a broker that a response
 * omits, and hangs if that was its cached group coordinator. Admin clients ask every listed broker, and stall on
 * one that is down. So the list depends on what the request is for:
 *
 * | request      | sent by                | failed broker    | stopped broker   |
 * |--------------|------------------------|------------------|------------------|
 * | named topics | producers, consumers   | for a session    | for a session    |
 * | all topics   | either                 | for a session    | omitted          |
 * | no topics    | admin clients          | omitted          | omitted          |
 */
import type { Broker } from '../broker/broker.ts'

export type MetadataScope = 'named topics' | 'all topics' | 'no topics'

export function brokersOf(broker: Broker, scope: MetadataScope) {
  return [...broker.image.brokers.values()]
    .filter(({ id }) => isListed(broker, id, scope))
    .map(({ id, rack }) => {
      const { host, port } = broker.endpoint(id) ?? { host: '', port: 0 }
      return { nodeId: id, host, port, rack }
    })
    .sort((a, b) => a.nodeId - b.nodeId)
}

function isListed(broker: Broker, nodeId: number, scope: MetadataScope): boolean {
  if (broker.isAlive(nodeId)) return true
  if (scope === 'no topics') return false
  const isRecent = isRecentlyLost(broker, nodeId)
  if (broker.absence(nodeId).isAnnounced) return isRecent && scope === 'named topics'
  // Without a controller this broker may be the one that is cut off, and its clients need the others.
  return isRecent || controllerOf(broker) < 0
}

export function isRecentlyLost(broker: Broker, nodeId: number): boolean {
  if (broker.isAlive(nodeId)) return false
  return broker.absence(nodeId).durationMs < broker.settings.get('broker.session.timeout.ms')
}

/** -1 unless the controller can be reached: clients look for it among the brokers. */
export function controllerOf(broker: Broker): number {
  return broker.isAlive(broker.controllerId) ? broker.controllerId : -1
}
