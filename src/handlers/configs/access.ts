/** The access that the APIs for settings require. @source Kafka's ConfigHelper and ControllerApis */
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import { type AclOperation, onCluster, onGroup, onTopic, type Permission } from '../../protocol/acl.ts'
import { AlterConfigs } from '../../protocol/apis/alter-configs.ts'
import { DescribeConfigs } from '../../protocol/apis/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../protocol/apis/incremental-alter-configs.ts'
import { ListConfigResources } from '../../protocol/apis/list-config-resources.ts'
import { keepPendingConfig, letterStorageConfigs } from '../../protocol/queues.ts'
import { tableStorageConfigs } from '../../protocol/table-configs.ts'
import { accessTo, type GuardContext } from '../access.ts'
import type { ErrorFields } from '../request-parts.ts'
import { resourceType } from './config-resource.ts'
import { affectsDeadLetters, toDirectDeadLetters } from './dead-letter-access.ts'
import { type TopicConfigChange, toConfigureTopic } from './topic-config-access.ts'

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}

function onResource(operation: AclOperation, { resourceType: type, resourceName }: Resource): Permission {
  if (type === resourceType.topic) return onTopic(operation, resourceName)
  return type === resourceType.group ? onGroup(operation, resourceName) : onCluster(operation)
}

const replacing = { isIncremental: false }
const incremental = { isIncremental: true }

const toAlter = (resource: Resource) => onResource('AlterConfigs', resource)
const toConfigure =
  (options: Pick<TopicConfigChange, 'isIncremental'>) =>
  (resource: Resource & Pick<TopicConfigChange, 'configs'>, context: GuardContext) =>
    resource.resourceType === resourceType.topic
      ? toConfigureTopic({ topic: resource.resourceName, configs: resource.configs, ...options }, context)
      : null
const refused = (error: ErrorFields, { resourceType, resourceName }: Resource) => ({
  ...error,
  resourceType,
  resourceName,
})

/**
 * A writer of dead letters may learn whether the topic keeps them, and a reader whether it keeps a table's state. The
 * request has to name a config of lograft for that, so that Kafka's tools are denied as they are by Kafka.
 */
function toDescribe(
  resource: Resource & { readonly configurationKeys: readonly string[] | null },
): Permission {
  const permission = onResource('DescribeConfigs', resource)
  const keys = resource.configurationKeys ?? []
  const asks = (required: string, allowed: readonly string[]): boolean =>
    resource.resourceType === resourceType.topic &&
    keys.includes(required) &&
    keys.every((key) => allowed.includes(key))
  if (asks(keepPendingConfig, letterStorageConfigs))
    return { ...permission, or: onTopic('Write', resource.resourceName) }
  if (asks(initialPartitionsConfig, tableStorageConfigs))
    return { ...permission, or: onTopic('Read', resource.resourceName) }
  return permission
}

export const describeConfigsAccess = accessTo(DescribeConfigs).each(
  'resources',
  'results',
  toDescribe,
  (error, resource) => ({ ...refused(error, resource), configs: [] }),
)

export const alterConfigsAccess = accessTo(AlterConfigs)
  .each('resources', 'responses', toAlter, refused)
  .each('resources', 'responses', toConfigure(replacing), refused)
  .guardedBy((request, context, next) => {
    if (!request.resources.some((resource) => affectsDeadLetters(resource, replacing))) return next(request)
    return toDirectDeadLetters(request.resources, replacing, context).then((needed) =>
      accessTo(AlterConfigs)
        .each('resources', 'responses', (resource) => needed.get(resource) ?? null, refused)
        .guard(request, context, next),
    )
  })

export const incrementalAlterConfigsAccess = accessTo(IncrementalAlterConfigs)
  .each('resources', 'responses', toAlter, refused)
  .each('resources', 'responses', toConfigure(incremental), refused)
  .guardedBy((request, context, next) => {
    if (!request.resources.some((resource) => affectsDeadLetters(resource, incremental))) return next(request)
    return toDirectDeadLetters(request.resources, incremental, context).then((needed) =>
      accessTo(IncrementalAlterConfigs)
        .each('resources', 'responses', (resource) => needed.get(resource) ?? null, refused)
        .guard(request, context, next),
    )
  })

export const listConfigResourcesAccess = accessTo(ListConfigResources).whole(
  () => onCluster('DescribeConfigs'),
  ({ errorCode }) => ({ errorCode, configResources: [] }),
)
