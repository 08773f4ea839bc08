/** A partition that waits to be compacted. */
import { execFileSync } from 'node:child_process'
import type { Admin } from '../../client/client.ts'
import { untilSettled } from '../usage.ts'
import type { Load, Report } from './loads.ts'
import type { Context } from './workload.ts'

export const segmentBytes = 16 * 2 ** 20
const quickRecords = 40_000

export async function writeChangelog(
  { cluster, loads, options }: Context,
  records: number,
  codec: string,
): Promise<Load> {
  const changelog = await loads.open(cluster, {
    command: ['changelog', options.quick ? quickRecords : records, codec, segmentBytes],
    partitions: 1,
    configs: { 'segment.bytes': String(segmentBytes) },
  })
  if (!options.quick) {
    await untilSettled(cluster.pids)
    execFileSync('sync')
  }
  return changelog
}

/** Turns compaction on, and resolves when the leader has completed it. */
export async function compact(admin: Admin, changelog: Load): Promise<Report> {
  await changelog.start()
  await admin.alterConfigs({ type: 'topic', name: changelog.topic }, { 'cleanup.policy': 'compact' })
  return await changelog.finish()
}
