/** Tells the user when a trim does not help a broker whose disk is full. */
import type { Admin } from '../../../client/client.ts'
import { nullIfRefused } from '../errors.ts'
import { adviseOnDisk, withheldCopyWarning } from '../space/advice.ts'
import { inspectDisk } from '../space/full-brokers.ts'
import { copyableOffset } from '../space/needs.ts'
import type { Trim } from './trim-topic.ts'

const waitSeconds = 5
const pollsPerSecond = 4

/** The brokers of these partitions that are out of space; none if the cluster does not say, or the user may not know. */
export async function fullBrokersOf(admin: Admin, trims: readonly Trim[]): Promise<number[]> {
  const { brokers = [] } = (await nullIfRefused(admin.describeBalancer())) ?? {}
  return brokers
    .filter(
      ({ nodeId, isOutOfSpace }) => isOutOfSpace && trims.some(({ replicas }) => replicas.includes(nodeId)),
    )
    .map(({ nodeId }) => nodeId)
}

/** Warns of the trims that end in a segment which the full broker is unlikely to be able to copy. */
export async function* futileTrimWarnings(
  admin: Admin,
  nodeId: number,
  trims: readonly Trim[],
): AsyncGenerator<string> {
  const disk = await inspectDisk(admin, nodeId)
  if (disk === null) return
  const hosted = trims.filter(({ replicas }) => replicas.includes(nodeId))
  const asked = hosted.map(({ topic, partition }) => ({ topic, partition }))
  let needsCopy = false
  for (const described of (await nullIfRefused(admin.describeRetention(asked))) ?? []) {
    const to = hosted.find(({ partition }) => partition === described.partition)?.to ?? 0
    const offset = copyableOffset(described, to, disk.needs.copyBytesMax)
    needsCopy ||= copyableOffset(described, to, 0) > to
    if (offset > to)
      yield `the segment of partition ${described.partition} at offset ${to} may free no disk space, because broker ${nodeId} ` +
        `has too little to copy the records that stay. A trim before about offset ${offset} frees it`
  }
  if (needsCopy && disk.needs.isExhausted === true)
    yield `broker ${nodeId} has no free space at all. ${withheldCopyWarning}`
}

/** Gives the brokers time to free the space, and warns of those that stay full. */
export async function* stillFullWarnings(admin: Admin, trims: readonly Trim[]): AsyncGenerator<string> {
  let full = await fullBrokersOf(admin, trims)
  for (let polls = 0; full.length > 0 && polls < waitSeconds * pollsPerSecond; polls++) {
    await admin.withCluster(({ scope }) => scope.sleep(1000 / pollsPerSecond), 'describeBalancer')
    full = await fullBrokersOf(admin, trims)
  }
  for (const nodeId of full) {
    const disk = await inspectDisk(admin, nodeId)
    const advice =
      (disk && adviseOnDisk(disk.contents)) ??
      'It is still freeing space while it logs log.reclaimed. Afterwards, `lograft cluster status` says what frees enough.'
    yield `the records are deleted, but after ${waitSeconds} s broker ${nodeId} is still out of disk space. ${advice}`
  }
}
