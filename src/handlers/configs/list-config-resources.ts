/** ListConfigResources: topics, brokers, and the groups that have configs. There are no client metrics here. */
import { errorCode } from '../../base/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import { ListConfigResources } from '../../protocol/apis/list-config-resources.ts'
import { handler } from '../handler.ts'
import { listConfigResourcesAccess } from './access.ts'
import { resourceType } from './config-resource.ts'

const { topic, broker: brokerType, brokerLogger, clientMetrics, group } = resourceType
const allTypes: readonly number[] = [topic, brokerType, brokerLogger, clientMetrics, group]

export const listConfigResourcesHandler = handler(
  ListConfigResources,
  listConfigResourcesAccess,
  (request, { broker, version }) => {
    const asked = request.resourceTypes.length === 0 ? allTypes : request.resourceTypes
    const types = version === 0 ? [clientMetrics] : [...new Set(asked)]
    if (types.some((type) => !allTypes.includes(type))) {
      return { errorCode: errorCode('UNSUPPORTED_VERSION'), configResources: [] }
    }
    const configResources = types.flatMap((type) =>
      namesOf(broker, type).map((resourceName) => ({ resourceName, resourceType: type })),
    )
    return { errorCode: 0, configResources }
  },
)

function namesOf({ image }: Broker, type: number): string[] {
  if (type === topic) return [...image.topics.all()].map(({ name }) => name)
  if (type === brokerType || type === brokerLogger) return [...image.brokers.keys()].map(String)
  if (type === group) return [...image.groupConfigs.keys()]
  return []
}
