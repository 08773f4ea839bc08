/** A broker opens a new keystore or truststore before the cluster stores its location. @source KIP-226 */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { isDynamicStore, parseScopedName, scopedName } from '../../config/scoped-names.ts'

interface Change {
  /** The id of the broker, or '' for all. */
  readonly broker: string
  readonly set: ReadonlyMap<string, string>
}

/** @throws Refused INVALID_REQUEST, INVALID_CONFIG */
export function checkStores({ settings, tls }: Broker, { broker, set }: Change): void {
  const names = [...set.keys()].filter(isDynamicStore)
  if (names.length > 0 && broker === '')
    throw new Refused('INVALID_REQUEST', `setting '${names[0]}' belongs to a single broker: name its id`)
  for (const listener of new Set(names.flatMap((name) => parseScopedName(name)?.scope ?? []))) {
    const current = settings.ofListener(listener)
    const changed = (name: string) => set.get(scopedName(listener, name))?.trim()
    tls.validate(listener, {
      get: (name) => changed(name) ?? current.get(name),
      nameOf: (name) => (changed(name) === undefined ? current.nameOf(name) : scopedName(listener, name)),
    })
  }
}
