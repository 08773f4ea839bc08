/** The broker's settings for tiered storage. Those of topics are in topic-table.ts. */
import { boolean, long, text, unlimited } from './row.ts'

export const storeUrlFormat = {
  pattern: /^(s3:\/\/[\w.-]+(\/[^?#@]*)?|file:\/\/[^/?#@]*\/[^?#]*)?$/i,
  description: 's3://BUCKET/PREFIX or file:///DIRECTORY, without credentials or a query',
}

export const storeEndpointFormat = {
  pattern: /^(https?:\/\/[^?#@]+)?$/i,
  description: 'http://HOST:PORT or https://HOST:PORT, without credentials or a query',
}

export const remoteTable = {
  'remote.log.storage.system.enable': boolean(
    false,
    'Whether topics can keep their older records in the object store of lograft.remote.url. Set it on every broker.',
    { mayBeEmpty: true },
  ),
  'lograft.remote.url': text(
    '',
    'The object store for tiered storage, which all brokers must share: s3://BUCKET/PREFIX, or file:///DIRECTORY. The region and the credentials of S3 come from the AWS variables, files and roles.',
    { isAddress: true, format: storeUrlFormat },
  ),
  'lograft.remote.endpoint': text(
    '',
    "The address of an S3-compatible server other than Amazon's, such as http://127.0.0.1:8333. By default AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or the endpoint_url of the AWS profile.",
    { isAddress: true, format: storeEndpointFormat },
  ),
  'lograft.remote.encryption': text(
    '',
    "The server-side encryption that uploads to S3 ask for: AES256, aws:kms or aws:kms:dsse. Set it if the bucket's policy demands it. Otherwise the bucket's default applies.",
    {
      oneOf: ['', 'AES256', 'aws:kms', 'aws:kms:dsse'],
    },
  ),
  'lograft.remote.encryption.kms.id': text(
    '',
    'The id, alias or ARN of the KMS key for lograft.remote.encryption. By default the key that AWS manages for S3.',
    { format: { pattern: /^[!-~]{0,2048}$/, description: 'the id, alias or ARN of a KMS key' } },
  ),
  'lograft.remote.delete.delay.ms': long(
    86_400_000,
    'How long objects stay in the store after their records or their topic were deleted, or its tiering was turned off, in ms. A backup that refers to the store is valid for this long.',
    { min: 0, scope: 'dynamic' },
  ),
  'remote.log.manager.task.interval.ms': long(
    30_000,
    'How often a leader looks for closed segments to upload, and for uploaded ones to remove, in ms.',
    { min: 1 },
  ),
  'remote.log.manager.copy.max.bytes.per.second': long(
    unlimited,
    'Bytes per second that a broker uploads to the object store; -1 for no limit.',
    { min: 1, negative: unlimited, scope: 'dynamic' },
  ),
  'remote.log.manager.fetch.max.bytes.per.second': long(
    unlimited,
    'Bytes per second that a broker downloads from the object store; -1 for no limit.',
    { min: 1, negative: unlimited, scope: 'dynamic' },
  ),
}
