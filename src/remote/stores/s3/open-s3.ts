/** Finds the address of a bucket in the settings, the AWS variables and the AWS profile, in this order. */
import { Refused } from '../../../base/errors.ts'
import { invalidSetting } from '../../../config/values.ts'
import { readPemFile } from '../../../io/secret-file.ts'
import { Workers } from '../../../io/workers.ts'
import type { Disk, World } from '../../../io/world.ts'
import { resolveRegionAlias } from './amazon-host.ts'
import { awsVariable, readAwsProfile } from './aws-profile.ts'
import { Connections } from './connections.ts'
import { CredentialSource } from './credentials.ts'
import { type BucketAddress, isRegionName, S3Client } from './s3-client.ts'
import { type Encryption, S3Store } from './s3-store.ts'

export interface S3Options {
  readonly env?: NodeJS.ProcessEnv
  readonly silenceMsMax?: number
  readonly encryption?: Encryption
}

/** @param url s3://BUCKET/PREFIX @throws Refused INVALID_CONFIG */
export function openS3Store(
  world: Pick<World, 'disk' | 'clock' | 'threads'>,
  url: string,
  endpoint: string,
  { env = process.env, silenceMsMax = 20_000, encryption = { algorithm: '', kmsKeyId: '' } }: S3Options = {},
): S3Store {
  const [bucket = '', ...names] = url.slice('s3://'.length).split('/')
  if (names.some((name) => /^\.{0,2}$/.test(name)))
    throw invalidSetting('lograft.remote.url', `has an empty name, '.' or '..' in its prefix: ${url}`)
  if (encryption.kmsKeyId !== '' && !encryption.algorithm.startsWith('aws:kms'))
    throw invalidSetting(
      'lograft.remote.encryption.kms.id',
      'needs lograft.remote.encryption=aws:kms or aws:kms:dsse',
    )
  const address = { ...bucketAddressOf(world.disk, env, bucket, endpoint), silenceMsMax }
  // The issuer of credentials gets Node's authorities, because AWS_CA_BUNDLE may hold only that of a private store.
  const connections = {
    toStore: new Connections(address, env),
    toIssuer: new Connections({ silenceMsMax }, env),
  }
  const credentials = new CredentialSource(world, env, {
    httpsAgent: connections.toIssuer.agent,
    region: address.region,
  })
  const client = new S3Client(address, connections, credentials, world.clock)
  return new S3Store(url, names.map((name) => `${name}/`).join(''), client, new Workers(world), encryption)
}

/** @throws Refused INVALID_CONFIG */
export function bucketAddressOf(
  disk: Disk,
  env: NodeJS.ProcessEnv,
  bucket: string,
  givenEndpoint: string,
): Omit<BucketAddress, 'silenceMsMax'> {
  const { values } = readAwsProfile(disk, env)
  const isOn = (name: string): boolean => {
    const variable = `AWS_${name.toUpperCase()}`
    const value = awsVariable(env, variable) ?? values.get(`s3.${name}`) ?? values.get(name) ?? 'false'
    if (/^(true|1|false|0)$/i.test(value)) return /^[t1]/i.test(value)
    throw new Refused('INVALID_CONFIG', `${variable}, or ${name} in the AWS profile, must be true or false`)
  }
  const region =
    awsVariable(env, 'AWS_REGION') ??
    awsVariable(env, 'AWS_DEFAULT_REGION') ??
    values.get('region') ??
    'us-east-1'
  if (!isRegionName(region))
    throw new Refused('INVALID_CONFIG', `the AWS region '${region}' is not the name of a region`)
  const configuredEndpoint =
    awsVariable(env, 'AWS_ENDPOINT_URL_S3') ??
    awsVariable(env, 'AWS_ENDPOINT_URL') ??
    values.get('s3.endpoint_url') ??
    values.get('endpoint_url')
  const endpoint = givenEndpoint || (isOn('ignore_configured_endpoint_urls') ? undefined : configuredEndpoint)
  const style = values.get('s3.addressing_style')
  // Amazon's certificates do not cover a bucket whose name has dots, and other servers rarely have a name for each.
  const fitsHost = endpoint === undefined && /^[a-z\d-]+$/.test(bucket)
  const caFile = awsVariable(env, 'AWS_CA_BUNDLE') ?? values.get('ca_bundle')
  return {
    bucket,
    ...(endpoint === undefined
      ? atAmazon(bucket, region, isOn)
      : { region, endpoint: endpointOf(endpoint), usesFips: false, usesDualStack: false }),
    isPathStyle: style === 'path' || (style !== 'virtual' && !fitsHost),
    ca: caFile === undefined ? undefined : readPemFile(disk, caFile, 'AWS_CA_BUNDLE'),
  }
}

/** @param isOn reads a switch of the AWS tools by its name in a profile */
function atAmazon(bucket: string, regionName: string, isOn: (name: string) => boolean) {
  if (/--xa?-s3$/.test(bucket))
    throw invalidSetting(
      'lograft.remote.url',
      'names a directory bucket, which does not list its objects in order: use a general purpose bucket',
    )
  const alias = resolveRegionAlias(regionName)
  const { region } = alias
  const usesFips = isOn('use_fips_endpoint') || alias.usesFips
  if (usesFips && region.startsWith('cn-'))
    throw new Refused(
      'INVALID_CONFIG',
      `the AWS region ${region} has no FIPS endpoint: unset AWS_USE_FIPS_ENDPOINT`,
    )
  return { region, endpoint: null, usesFips, usesDualStack: isOn('use_dualstack_endpoint') }
}

function endpointOf(text: string): URL {
  if (/^https?:\/\/[^?#@]+$/i.test(text) && URL.canParse(text)) return new URL(text)
  throw new Refused(
    'INVALID_CONFIG',
    'the endpoint of S3 must be http://HOST:PORT or https://HOST:PORT, without credentials or a query: correct ' +
      'lograft.remote.endpoint, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the endpoint_url of the AWS profile',
  )
}
