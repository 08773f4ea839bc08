/** The access that the APIs for settings require. @source Kafka's ConfigHelper and ControllerApis */
import { type AclOperation, onCluster, onGroup, onTopic, type Permission } from '../../base/acl.ts'
import { AlterConfigs } from '../../protocol/apis/alter-configs.ts'
import { DescribeConfigs } from '../../protocol/apis/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../protocol/apis/incremental-alter-configs.ts'
import { ListConfigResources } from '../../protocol/apis/list-config-resources.ts'
import { accessTo } from '../access.ts'
import type { ErrorFields } from '../request-parts.ts'
import { resourceType } from './config-resource.ts'

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}

function onResource(operation: AclOperation, { resourceType: type, resourceName }: Resource): Permission {
  if (type === resourceType.topic) return onTopic(operation, resourceName)
  return type === resourceType.group ? onGroup(operation, resourceName) : onCluster(operation)
}

const toAlter = (resource: Resource) => onResource('AlterConfigs', resource)
const refused = (error: ErrorFields, { resourceType, resourceName }: Resource) => ({
  ...error,
  resourceType,
  resourceName,
})

export const describeConfigsAccess = accessTo(DescribeConfigs).each(
  'resources',
  'results',
  (resource) => onResource('DescribeConfigs', resource),
  (error, resource) => ({ ...refused(error, resource), configs: [] }),
)

export const alterConfigsAccess = accessTo(AlterConfigs).each('resources', 'responses', toAlter, refused)

export const incrementalAlterConfigsAccess = accessTo(IncrementalAlterConfigs).each(
  'resources',
  'responses',
  toAlter,
  refused,
)

export const listConfigResourcesAccess = accessTo(ListConfigResources).whole(
  () => onCluster('DescribeConfigs'),
  ({ errorCode }) => ({ errorCode, configResources: [] }),
)
