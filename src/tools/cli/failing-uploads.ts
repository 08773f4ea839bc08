/**
 * The partitions whose uploads to the object store fail, for `cluster status`. They are a warning and no problem: their
 * records are safe on the replicas, and a rolling restart may be what corrects the store's settings.
 */
import { type Admin, KafkaError, type TopicPartition } from '../../../client/client.ts'
import { partitionName } from '../../../client/internal.ts'
import { count, duration } from './format.ts'
import { print } from './terminal.ts'

export interface FailingUpload extends TopicPartition {
  readonly failingMs: number
}

const namedMax = 20

/** The longest failure comes first. Leaders that do not respond, or refuse the user, are left out. */
export async function findFailingUploads(
  admin: Admin,
  partitions: readonly (TopicPartition & { readonly leader: number })[],
): Promise<FailingUpload[]> {
  const byLeader = Map.groupBy(
    partitions.filter(({ leader }) => leader >= 0),
    ({ leader }) => leader,
  )
  const responses = [...byLeader.values()].map((led) =>
    admin
      .describeRetention(led.map(({ topic, partition }) => ({ topic, partition })))
      .catch((error: unknown) => {
        if (error instanceof KafkaError) return []
        throw error
      }),
  )
  return (await Promise.all(responses))
    .flat()
    .filter(({ isUploadFailing }) => isUploadFailing)
    .map(({ topic, partition, uploadFailingMs = 0 }) => ({ topic, partition, failingMs: uploadFailingMs }))
    .sort((a, b) => b.failingMs - a.failingMs)
}

export async function printFailingUploads(uploads: readonly FailingUpload[]): Promise<void> {
  if (uploads.length === 0) return
  const named = uploads
    .slice(0, namedMax)
    .map((one) => `${partitionName(one)} (for ${duration(one.failingMs)})`)
  const more = uploads.length > namedMax ? ` and ${uploads.length - namedMax} more` : ''
  await print([
    '',
    `WARNING: uploads to the object store fail for ${count(uploads.length, 'partition')}: ${named.join(', ')}${more}.`,
    "Their records stay on the disks, which can fill up. See remote.upload.failed in the leaders' logs.",
  ])
}
