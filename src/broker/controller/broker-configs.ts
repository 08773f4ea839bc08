/** The dynamic settings in the cluster's image, as this broker applies them. */

import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { isKafkaTuning } from '../../config/kafka-settings.ts'
import { isDynamicStore } from '../../config/scoped-names.ts'
import { intendedSecuritySetting, isSettingName, type Settings } from '../../config/settings.ts'
import { unusableConfigs } from '../../config/topic-settings.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'

export function reportUnusableConfigs(
  { name: topic, configs }: Topic,
  onEvent: (event: BrokerEvent) => void,
): void {
  for (const [name, reason] of unusableConfigs(configs)) {
    const message =
      `topic '${topic}': ${reason}; the broker's default applies, and no records are removed from the topic ` +
      'until the setting is corrected (lograft topic alter)'
    onEvent({ level: 'warn', event: 'config.ignored', message, topic, name })
  }
}

/** Applies the cluster-wide dynamic settings, and those for this broker. */
export function applyBrokerConfigs(
  settings: Settings,
  image: Readonly<ClusterState>,
  nodeId: number,
  onEvent: (event: BrokerEvent) => void,
): void {
  const sources = [
    ['dynamic-default', image.brokerConfigs.get('')],
    ['dynamic', image.brokerConfigs.get(String(nodeId))],
  ] as const
  for (const [source, configs] of sources) {
    settings.forget(source)
    for (const [name, value] of configs ?? []) {
      try {
        if (isSettingName(name) || isDynamicStore(name) || isKafkaTuning(name))
          settings.set(name, value, source)
      } catch (error) {
        // A different release has accepted this value. Only warn, so that this broker starts and the setting can be
        // corrected.
        if (!(error instanceof Refused)) throw error
        onEvent({
          level: 'warn',
          event: 'config.ignored',
          message: `${error.detail}; it has no effect`,
          name,
        })
      }
    }
  }
  const ignored: string[] = []
  for (const name of settings.takeIgnored()) {
    const intended = intendedSecuritySetting(name)
    const message = `'${name}' is not a setting and has no effect; did you mean '${intended}'?`
    if (intended === null) ignored.push(name)
    else onEvent({ level: 'warn', event: 'config.ignored', message, names: [name] })
  }
  if (ignored.length > 0) {
    onEvent({
      level: 'warn',
      event: 'config.ignored',
      message: `these settings have no effect on lograft and can be removed: ${ignored.join(', ')}`,
      names: ignored,
    })
  }
}
