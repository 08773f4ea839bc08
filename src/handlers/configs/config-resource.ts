import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'

/** Kafka's ConfigResource.Type. Here topics, brokers and groups have settings. */
export const resourceType = { topic: 2, broker: 4, brokerLogger: 8, clientMetrics: 16, group: 32 } as const

/** Kafka's AlterConfigOp.OpType. */
export const configOperation = { set: 0, delete: 1, append: 2, subtract: 3 } as const

/** Whether a topic config selects the replicas that a reassignment throttles. */
export const isThrottle = (name: string): boolean => name.endsWith('.replication.throttled.replicas')

/**
 * Returns the id of this broker as text, or '' for the defaults of all brokers.
 * @throws Refused INVALID_REQUEST for a resource without settings, or another broker
 */
export function brokerNameOf(
  requested: { resourceType: number; resourceName: string },
  broker: Broker,
): string {
  if (requested.resourceType !== resourceType.broker) {
    throw new Refused('INVALID_REQUEST', `resources of type ${requested.resourceType} have no settings`)
  }
  if (!/^\d*$/.test(requested.resourceName)) {
    throw new Refused('INVALID_REQUEST', `'${requested.resourceName}' is not the id of a broker`)
  }
  if (requested.resourceName !== '' && requested.resourceName !== String(broker.nodeId)) {
    throw new Refused(
      'INVALID_REQUEST',
      `this is broker ${broker.nodeId}: send the request to broker ${requested.resourceName}`,
    )
  }
  return requested.resourceName
}

/**
 * Whether the resource exists in Kafka and has no settings here: the loggers of this broker, and client metrics.
 * @throws Refused INVALID_REQUEST for a name that Kafka refuses
 */
export function isWithoutSettings(
  { resourceType: type, resourceName }: { resourceType: number; resourceName: string },
  { nodeId }: Broker,
): boolean {
  if (type === resourceType.brokerLogger && resourceName !== String(nodeId)) {
    throw new Refused('INVALID_REQUEST', `this is broker ${nodeId}, and not '${resourceName}'`)
  }
  const isNamed = type === resourceType.clientMetrics
  if (isNamed && resourceName === '') throw new Refused('INVALID_REQUEST', 'the name is empty')
  return isNamed || type === resourceType.brokerLogger
}
