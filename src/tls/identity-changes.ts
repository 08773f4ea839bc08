/**
 * ssl.allow.dn.changes and ssl.allow.san.changes. ACLs name a broker's subject, and clients check its host names.
 * @source org.apache.kafka.common.security.ssl.SslFactory.CertificateEntries
 */
import type { X509Certificate } from 'node:crypto'
import type { TlsProperties } from '../config/tls-table.ts'
import { invalidSetting } from '../config/values.ts'
import { subjectOf } from './subject.ts'

/** @throws Refused INVALID_CONFIG when the settings do not allow `next` to replace `current` */
export function checkIdentityChange(
  properties: TlsProperties,
  current: X509Certificate,
  next: X509Certificate,
): void {
  const refuseUnless = (setting: 'ssl.allow.dn.changes' | 'ssl.allow.san.changes', change: string): void => {
    if (properties.get(setting).toLowerCase() === 'false')
      throw invalidSetting(properties.nameOf(setting), `is false, and the new certificate ${change}`)
  }
  const [before, after] = [subjectOf(current), subjectOf(next)]
  if (before.toLowerCase() !== after.toLowerCase())
    refuseUnless('ssl.allow.dn.changes', `has the subject ${after} in place of ${before}`)
  const kept = new Set(alternativeNames(next))
  const lost = alternativeNames(current).filter((name) => !kept.has(name))
  if (lost.length > 0) refuseUnless('ssl.allow.san.changes', `lacks ${lost.join(', ')}`)
}

/** Node escapes a comma inside a name. */
const alternativeNames = ({ subjectAltName }: X509Certificate): string[] => subjectAltName?.split(', ') ?? []
