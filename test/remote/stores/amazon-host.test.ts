// @isolated the SDK reads the variables of the process
/** Compares the addresses of buckets with those that the AWS SDK computes. Nothing is sent. */
import { S3Client } from '@aws-sdk/client-s3'
import t from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { bucketAddressOf } from '../../../src/remote/stores/s3/open-s3.ts'
import { bucketUrlOf } from '../../../src/remote/stores/s3/s3-client.ts'
import { isolatedAwsEnv } from '../../support/s3-servers.ts'

Object.assign(process.env, isolatedAwsEnv)

const { disk } = nodeWorld()
const regions =
  `us-east-1 eu-west-1 xx-future-9 us-gov-west-1 cn-north-1 eusc-de-east-1 us-iso-east-1 us-isob-east-1
  eu-isoe-west-1 us-isof-south-1 fips-us-gov-west-1 us-east-2-fips`.split(/\s+/)
const variants = [false, true].flatMap((fips) => [false, true].map((dualStack) => ({ fips, dualStack })))

function outcomeOf(compute: () => URL): string {
  try {
    return compute().href
  } catch (error) {
    if (String(error).includes('FIPS')) return 'no FIPS endpoint'
    throw error
  }
}

t.test("every partition and variant has the SDK's address", async (t) => {
  for (const region of regions) {
    for (const { fips, dualStack } of variants) {
      const { config } = new S3Client({ region, useFipsEndpoint: fips })
      const rules = {
        Region: await config.region(),
        UseFIPS: await config.useFipsEndpoint(),
        UseDualStack: dualStack,
      }
      const env = {
        ...isolatedAwsEnv,
        AWS_REGION: region,
        AWS_USE_FIPS_ENDPOINT: `${fips}`,
        AWS_USE_DUALSTACK_ENDPOINT: `${dualStack}`,
      }
      for (const Bucket of ['logs', 'with.dots', 'Old_Name']) {
        const ours = outcomeOf(() => {
          const address = bucketAddressOf(disk, env, Bucket, '')
          return bucketUrlOf({ ...address, silenceMsMax: 0 }, address.region)
        })
        t.equal(
          ours,
          outcomeOf(() => config.endpointProvider({ ...rules, Bucket }).url),
        )
      }
    }
  }
})
