import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import type { Test } from 'tap'
import { root } from '../../runner/tiers.ts'
import type { Release } from '../releases.ts'
import { compareDeclarations, type EntryPoints } from './type-breaks.ts'

/** Changes to the types of the previous release that the changelog lists. Only the last two affect programs of its manual. */
const listedBreaks = new Set([
  ...'Done FoundOffset RecordPlace asKafkaError expectNone present refused throwFailures'
    .split(' ')
    .map((name) => `${name} of lograft/client is not exported`),
  ...[
    'TypedClient.consumer(options)',
    'TypedClient.snapshots.consumer(options)',
    'TypedConsumerOptions',
    'TypedSnapshots.consumer(options)',
  ].map((owner) => `${owner}.undecodable is missing`),
  'Admin.findOffsets is missing',
  'Clock.cpuWaitMs is missing',
  'Clock.isAdvanced is missing',
  'DecommissionOptions.waveSize is missing',
  'Disk.isBusy is missing',
  'Faulted.door is missing',
  'Figures.aheadBytes is missing',
  'SerdeContext.warn is missing',
  'BalancerDescription.shortTopics has become required',
  'Connection.raw is missing',
  'File.prefetch is missing',
  'File.sendTo is missing',
  'SnapshotConsumerOptions.topicPattern is missing',
  'TableSnapshotOptions.keepHistory has become required',
  'TableSnapshotOptions.name has become required',
])

export function testDeclarations(t: Test, { commit, directory, skip }: Release): void {
  t.test(`the types of ${commit} still hold for callers and implementers`, { skip }, async (t) => {
    const { exports, breaks } = compareDeclarations(entryPointsOf(directory), entryPointsOf(root))
    t.ok(exports > 200, `${exports} exports are compared`)
    t.strictSame(
      breaks.filter((one) => !listedBreaks.has(one)),
      [],
    )
  })
}

interface Manifest {
  readonly exports: Record<string, string | { readonly types: { readonly default: string } }>
}

/** The declarations of a built checkout. They are the compiler's own output, because only packing updates their copies. */
export function entryPointsOf(checkout: string): EntryPoints {
  const { exports } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as Manifest
  const entryPoints: Record<string, string> = {}
  for (const [path, entry] of Object.entries(exports)) {
    if (typeof entry !== 'string')
      entryPoints[posix.join('lograft', path)] = join(
        checkout,
        entry.types.default.replace('commonjs/types/', ''),
      )
  }
  const adapter = join(checkout, 'build/kafkajs/types/index.d.ts')
  return existsSync(adapter) ? { ...entryPoints, 'lograft-kafkajs': adapter } : entryPoints
}
