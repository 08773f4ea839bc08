/** The host names of Amazon's S3. A test compares them with those of the AWS SDK. */

export interface EndpointVariant {
  readonly usesFips: boolean
  readonly usesDualStack: boolean
}

/** The AWS partitions that are not under amazonaws.com, by the beginning of their regions' names. */
const domains = [
  ['cn-', 'amazonaws.com.cn'],
  ['eusc-', 'amazonaws.eu'],
  ['us-iso-', 'c2s.ic.gov'],
  ['us-isob-', 'sc2s.sgov.gov'],
  ['eu-isoe-', 'cloud.adc-e.uk'],
  ['us-isof-', 'csp.hci.ic.gov'],
] as const

export function amazonHost(region: string, { usesFips, usesDualStack }: EndpointVariant): string {
  const domain = domains.find(([start]) => region.startsWith(start))?.[1] ?? 'amazonaws.com'
  return `s3${usesFips ? '-fips' : ''}${usesDualStack ? '.dualstack' : ''}.${region}.${domain}`
}

/** Resolves the names that the AWS tools accept in place of a region, such as 'aws-global' and 'fips-us-gov-west-1'. */
export function resolveRegionAlias(name: string): { readonly region: string; readonly usesFips: boolean } {
  const plain = name.replace(/^fips-|-fips$/, '')
  return { region: plain === 'aws-global' ? 'us-east-1' : plain, usesFips: plain !== name }
}
