/** DescribeConfigs. Topics, brokers and groups have settings; Kafka's other resources have none here. */

import { Refused } from '../../base/errors.ts'
import { entriesPerConfigList } from '../../config/request-entries.ts'
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import { DescribeConfigs } from '../../protocol/apis/describe-configs.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import { handler, type RequestContext } from '../handler.ts'
import type { ClientSoftware } from '../request-context.ts'
import { catchRefused, checkRepeats } from '../request-parts.ts'
import { describeConfigsAccess } from './access.ts'
import {
  type ConfigEntry,
  describeBroker,
  describeBrokerDefaults,
  describeGroupConfigs,
  describeIdentity,
  describeListeners,
  describeTopic,
  describeTuning,
  source,
} from './config-entries.ts'
import { brokerNameOf, isWithoutSettings, resourceType } from './config-resource.ts'

type RequestedResource = RequestOf<typeof DescribeConfigs>['resources'][number]
type ResourceResult = ResponseInput<typeof DescribeConfigs>['results'][number]

export const describeConfigsHandler = handler(
  DescribeConfigs,
  describeConfigsAccess,
  async (request, context) => {
    // Even a group that does not exist gets a full list of configs.
    context.chargeEntries(entriesPerConfigList * request.resources.length)
    checkRepeats(request.resources.map(({ resourceType, resourceName }) => `${resourceType} ${resourceName}`))
    const results = request.resources.map((requested) => {
      const { resourceType, resourceName } = requested
      return catchRefused(
        async (): Promise<ResourceResult> => ({
          errorCode: 0,
          errorMessage: '',
          resourceType,
          resourceName,
          configs: describeResource(requested, context).map(({ synonyms, documentation, ...rest }) => ({
            ...rest,
            synonyms: request.includeSynonyms ? synonyms : [],
            documentation: request.includeDocumentation ? documentation : null,
          })),
        }),
        (error): ResourceResult => ({ ...error, resourceType, resourceName, configs: [] }),
      )
    })
    return { results: await Promise.all(results) }
  },
)

/** @throws Refused if there is no such resource */
export function describeResource(
  requested: RequestedResource,
  { broker, software }: RequestContext,
): ConfigEntry[] {
  // As in Kafka, an empty list means all settings, although the documentation says otherwise.
  const keys = requested.configurationKeys?.length === 0 ? null : requested.configurationKeys
  if (requested.resourceType === resourceType.topic) {
    const topic = broker.image.topics.byName(requested.resourceName)
    const fault = topicNameFault(requested.resourceName)
    if (fault !== null) throw new Refused('INVALID_TOPIC_EXCEPTION', fault)
    if (topic === undefined) {
      throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${requested.resourceName}'`)
    }
    return describeTopic(broker.settings, topic, keys).flatMap((entry) =>
      entry.name === initialPartitionsConfig ? recordedFactFor(software, entry, keys !== null) : entry,
    )
  }
  if (requested.resourceType === resourceType.group) {
    if (requested.resourceName === '') throw new Refused('INVALID_REQUEST', 'the group id is empty')
    return describeGroupConfigs(broker.settings, broker.image.groupConfigs.get(requested.resourceName), keys)
  }
  if (isWithoutSettings(requested, broker)) return []
  const which = brokerNameOf(requested, broker)
  const configs = broker.image.brokerConfigs.get(which) ?? new Map<string, string>()
  return which === ''
    ? [...describeBrokerDefaults(configs, keys), ...describeTuning(configs, 'dynamic-default', keys)]
    : [
        ...describeIdentity(broker, keys),
        ...describeListeners(broker, keys),
        ...describeBroker(broker, keys),
        ...describeTuning(configs, 'dynamic', keys),
      ]
}

/**
 * Other clients get the fact only if they ask for it by name, so that they do not copy it to a new topic. For lograft's
 * clients a recorded value is one of the topic's own configs, where scripts and `lograft migrate` look for it.
 */
function recordedFactFor({ name }: ClientSoftware, entry: ConfigEntry, isNamed: boolean): ConfigEntry[] {
  if (name !== 'lograft') return isNamed ? [entry] : []
  if (entry.value === '0') return [entry]
  const synonyms = entry.synonyms.map((synonym) => ({ ...synonym, source: source.topic }))
  return [{ ...entry, configSource: source.topic, isDefault: false, synonyms }]
}
