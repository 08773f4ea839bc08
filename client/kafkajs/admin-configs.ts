/** The admin operations on the settings of topics and brokers. */
import { AlterConfigs } from '../../src/protocol/apis/alter-configs.ts'
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import type { RequestTarget } from '../connection/cluster.ts'
import {
  checkArray,
  checkConfigEntries,
  checkEnum,
  checkName,
  type OptionsOf,
  request,
} from './admin-requests.ts'
import { ConfigResourceTypes, ConfigSource } from './constants.ts'
import { expectSuccess } from './error-mapping.ts'
import { KafkaJSBrokerNotFound } from './errors.ts'
import type { Session } from './session.ts'
import type { DescribeConfigResponse } from './types.ts'

/** A request for the settings of a broker must be sent to that broker. */
async function byTarget<Resource extends { type: number; name: string }>(
  session: Session,
  resources: readonly Resource[],
): Promise<[RequestTarget, Resource[]][]> {
  const targets = new Map<RequestTarget, Resource[]>()
  for (const resource of resources) {
    const isOfBroker =
      resource.type === ConfigResourceTypes.BROKER || resource.type === ConfigResourceTypes.BROKER_LOGGER
    const target = isOfBroker ? Number(resource.name) : 'controller'
    targets.set(target, [...(targets.get(target) ?? []), resource])
  }
  const { brokers } = await session.retry(({ metadata }) => metadata.fetch([], false))
  for (const [target, [resource]] of targets) {
    if (target !== 'controller' && !brokers.some(({ nodeId }) => nodeId === target))
      throw new KafkaJSBrokerNotFound(`Broker ${resource?.name} is not in the cluster`)
  }
  return [...targets]
}

function checkResources(resources: readonly { type: number; name: string }[]): void {
  checkArray(resources, 'resources', 1)
  for (const { type, name } of resources) {
    checkEnum(type, ConfigResourceTypes, 'resource type')
    checkName(name, 'resource name')
  }
}

export async function describeConfigs(
  session: Session,
  { resources, includeSynonyms }: OptionsOf<'describeConfigs'>,
): Promise<DescribeConfigResponse> {
  checkResources(resources)
  for (const { configNames } of resources) checkArray(configNames ?? [], 'configNames')
  const requests = (await byTarget(session, resources)).map(([target, list]) => {
    const wanted = list.map(({ type, name, configNames }) => ({
      resourceType: type,
      resourceName: name,
      configurationKeys: configNames?.length ? configNames : null,
    }))
    return request(
      session,
      target,
      DescribeConfigs,
      { resources: wanted, includeSynonyms: Boolean(includeSynonyms) },
      ({ results }) => results,
    )
  })
  const rows = (await Promise.all(requests)).flatMap(({ results }) => results)
  for (const row of rows) expectSuccess(row, `settings of ${row.resourceName}`)
  return {
    resources: rows.map(({ configs, errorCode, errorMessage, resourceType, resourceName }) => ({
      errorCode,
      errorMessage,
      resourceType,
      resourceName,
      configEntries: configs.map(({ name, value, readOnly, configSource, isSensitive, synonyms }) => ({
        configName: name,
        configValue: value,
        readOnly,
        isDefault: configSource === ConfigSource.DEFAULT_CONFIG,
        configSource,
        isSensitive,
        configSynonyms: synonyms.map(({ name, value, source }) => ({
          configName: name,
          configValue: value,
          configSource: source,
        })),
      })),
    })),
  } as DescribeConfigResponse
}

export async function alterConfigs(
  session: Session,
  { resources, validateOnly }: OptionsOf<'alterConfigs'>,
): Promise<object> {
  checkResources(resources)
  for (const { configEntries } of resources) checkConfigEntries(configEntries)
  const requests = (await byTarget(session, resources)).map(([target, list]) => {
    const changes = list.map(({ type, name, configEntries }) => ({
      resourceType: type,
      resourceName: name,
      configs: configEntries,
    }))
    return request(
      session,
      target,
      AlterConfigs,
      { resources: changes, validateOnly: Boolean(validateOnly) },
      ({ responses }) => responses,
    )
  })
  const rows = (await Promise.all(requests)).flatMap(({ responses }) => responses)
  for (const row of rows) expectSuccess(row, `settings of ${row.resourceName}`)
  return { resources: rows.map((row) => ({ ...row })) }
}
