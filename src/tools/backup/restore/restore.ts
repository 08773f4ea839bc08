/**
 * Restores a backup into the data directory of the first broker of a new cluster. The plan is stored before anything
 * else, and no broker starts while that file exists, so an interrupted restore can only be completed.
 */
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import { uuidOf } from '../../../base/uuid.ts'
import { clusterLogName, groupsTopicName } from '../../../broker/partitions/internal-topics.ts'
import { keyOf } from '../../../broker/partitions/partition-table.ts'
import { DataDirectory } from '../../../broker/storage/data-directory.ts'
import { restorePlanName } from '../../../broker/storage/fence.ts'
import type { Voter } from '../../../broker/storage/identity.ts'
import { bytesUnder } from '../../../broker/storage/kept-copies.ts'
import type { World } from '../../../io/world.ts'
import { FilePool } from '../../../log/files/file-pool.ts'
import { temporarySuffix } from '../../../log/files/names.ts'
import { readWholeFile, replaceWholeFile } from '../../../log/files/whole-file.ts'
import { newestLevel } from '../../../machines/cluster/features.ts'
import { clusterImage } from '../../../machines/cluster/image.ts'
import { groupsImage } from '../../../machines/groups/image.ts'
import { skippedProducerIds } from '../../recovery/apply.ts'
import { StoppedBroker } from '../../recovery/stopped-broker.ts'
import { checkSpace } from '../disk-space.ts'
import { BackupDirectory, entriesExcept } from '../format/backup-directory.ts'
import {
  type BackupManifest,
  type BackupSummary,
  bytesOf,
  decodeDocument,
  encodeDocument,
  summaryOf,
} from '../format/documents.ts'
import { BackupDamaged, BackupFailed } from '../format/errors.ts'
import type { BackupProgress } from '../progress.ts'
import { chooseBackup, verifyBackups } from '../verify.ts'
import type { MissingObject, StoreAccess } from '../verify-store.ts'
import { LogRestorer } from './restore-logs.ts'
import { originalPlacements, restoredCluster, restoredGroups, tieredTopics } from './restored-state.ts'

export interface RestoreOptions {
  readonly world: Pick<World, 'disk' | 'clock' | 'random'>
  readonly path: string
  readonly dataDir: string
  readonly progress: BackupProgress
  /** The number of the backup to restore; by default that of an interrupted restore, or else the newest. */
  readonly backup?: number | undefined
  readonly nodeId: number
  /** The controllers of the new cluster, `nodeId` among them; none for a single broker. */
  readonly voters: readonly Voter[]
  /** Without it, the objects that the backup refers to are not checked. */
  readonly store?: StoreAccess | undefined
  /** Restores the backup even if the store lacks some of them. */
  readonly allowMissing?: boolean | undefined
  /** false starts even if the disk seems too small. */
  readonly spaceCheck?: boolean | undefined
}

export interface RestoredBackup extends BackupSummary {
  readonly newClusterId: string
  /** A file for `cluster reassign`; null when all partitions were on this broker alone. */
  readonly placementFile: string | null
  /** The brokers that held replicas at the time of the backup. */
  readonly originalBrokers: readonly number[]
  /** The topics whose tiering was turned off, because the backup refers to no object and must start without a store. */
  readonly untieredTopics: readonly string[]
}

const planSchema = Type.Object({
  /** Identifies the backup and the broker, which a second attempt must not change. */
  source: Type.Object({ clusterId: Type.String(), backup: Type.Integer(), createdMs: Type.Integer() }),
  nodeId: Type.Integer(),
  clusterId: Type.String(),
  skippedProducerIds: Type.Integer(),
})
type Plan = Static<typeof planSchema>

const placementName = 'original-replicas.json'
/** Besides its records, a log has a directory and some small files, which take a block each. */
const bytesPerLog = 8 * 4096

/** @throws BackupFailed, DataFolderRefused, Faulted */
export async function restoreBackup(options: RestoreOptions): Promise<RestoredBackup> {
  const { world, dataDir, progress } = options
  const directory = new BackupDirectory(world.disk, options.path)
  const backup = chooseBackup(directory, options.backup ?? interruptedPlan(options)?.source.backup)
  if (options.spaceCheck !== false) checkFits(options, directory, backup)
  const [verified] = await verifyBackups(directory, [backup], progress, options.store)
  const { manifest = null, problems = [] } = verified ?? {}
  if (manifest === null || problems.length > 0) {
    throw new BackupDamaged(
      `backup ${backup} is damaged and was not restored: ${problems[0]}. ` +
        '`lograft backup verify --all` shows whether another one is intact',
    )
  }
  checkMissing(options, summaryOf(manifest), verified?.store?.missing ?? [])
  const plan = await storePlan(options, manifest)
  await storeIdentity(options, plan)
  const broker = await StoppedBroker.open(world, dataDir)
  try {
    const restored = await restoreState(options, { broker, directory, manifest, plan })
    await world.disk.syncFolder(`${dataDir}/partitions`)
    await world.disk.syncFolder(dataDir)
    world.disk.remove(`${dataDir}/${restorePlanName}`)
    await world.disk.syncFolder(dataDir)
    return { ...summaryOf(manifest), newClusterId: plan.clusterId, ...restored }
  } finally {
    broker.close()
  }
}

/** Runs before the verification, which may take hours. A damaged manifest is left for that to report. @throws SpaceLacking */
function checkFits({ world, dataDir }: RestoreOptions, directory: BackupDirectory, backup: number): void {
  try {
    const { sizeBytes, partitions } = summaryOf(directory.manifest(backup))
    const restoredBytes = bytesUnder(world.disk, `${dataDir}/partitions`)
    checkSpace(world.disk, dataDir, sizeBytes + (partitions + 1) * bytesPerLog - restoredBytes)
  } catch (error) {
    if (!(error instanceof BackupDamaged)) throw error
  }
}

/**
 * Without a delay of deletions, retention removes the oldest objects of a backup from its first moment on. That alone
 * does not stop a restore.
 * @throws BackupDamaged
 */
function checkMissing(
  { allowMissing, progress }: RestoreOptions,
  { backup, remote }: BackupSummary,
  missing: readonly MissingObject[],
): void {
  if (missing.length === 0) return
  const lost = missing.find(({ hasExpired }) => !hasExpired || remote?.validForMs !== 0)
  const others = missing.length > 1 ? `, and \`lograft backup verify\` finds ${missing.length - 1} more` : ''
  const lack = `the object store lacks records of backup ${backup}: ${(lost ?? missing[0])?.message}${others}`
  if (lost !== undefined && allowMissing !== true) {
    throw new BackupDamaged(
      `${lack}. Nothing was restored. If the store has moved, pass --remote-url. Otherwise choose a newer backup, ` +
        'or restore the other records with --allow-missing',
    )
  }
  progress.warn(`${lack}. Consumers get an error at those offsets until you remove them with DeleteRecords`)
}

const filesOf = ({ disk }: RestoreOptions['world']) => ({ disk, files: new FilePool({ disk, openMax: 4 }) })

/** Returns the plan of an interrupted restore; null for an empty directory. @throws BackupFailed for other content */
function interruptedPlan({ world, dataDir }: RestoreOptions): Plan | null {
  const { disk } = world
  const path = `${dataDir}/${restorePlanName}`
  const stat = disk.stat(dataDir)
  if (stat === null) return null
  if (!stat.isFolder) throw new BackupFailed(`${dataDir} is not a directory`)
  if (disk.stat(path) !== null) return decodeDocument(planSchema, readWholeFile(filesOf(world), path), path)
  const [other] = entriesExcept(disk, dataDir, [restorePlanName + temporarySuffix])
  if (other === undefined) return null
  throw new BackupFailed(
    `${dataDir} is not empty, it holds '${other}': move it away, or choose another --data-dir`,
  )
}

async function storePlan(options: RestoreOptions, manifest: BackupManifest): Promise<Plan> {
  const { world, dataDir, nodeId } = options
  const { disk, random } = world
  const source = { clusterId: manifest.clusterId, backup: manifest.number, createdMs: manifest.createdMs }
  // No sync is needed here: `DataDirectory.open` makes the directory's name durable.
  disk.mkdir(dataDir)
  const lock = disk.lock(`${dataDir}/lock`)
  if (lock === null) throw new BackupFailed(`${dataDir} is in use by a broker or another restore`)
  try {
    const found = interruptedPlan(options)
    if (found !== null && found.nodeId === nodeId && Value.Equal(found.source, source)) return found
    if (found !== null) {
      throw new BackupFailed(
        `${dataDir} holds an interrupted restore of backup ${found.source.backup} of cluster ` +
          `${found.source.clusterId} as node ${found.nodeId}: complete that one, or empty the directory`,
      )
    }
    // Skip a random number of producer ids, so that two clusters restored from one backup do not issue the same ones.
    const skipped = skippedProducerIds + random.below(100 * skippedProducerIds)
    const plan = { source, nodeId, clusterId: uuidOf(random.bytes(16)), skippedProducerIds: skipped }
    await replaceWholeFile(filesOf(world), `${dataDir}/${restorePlanName}`, [encodeDocument(plan)])
    await disk.syncFolder(dataDir)
    return plan
  } finally {
    lock.release()
  }
}

async function storeIdentity({ world, dataDir, nodeId, voters }: RestoreOptions, plan: Plan): Promise<void> {
  const freshUuid = (): string => uuidOf(world.random.bytes(16))
  const directory = await DataDirectory.open(world, dataDir, nodeId, freshUuid)
  try {
    // Give the other controllers made-up disk ids, so that they count as lost and cannot found a cluster of their own.
    const known = voters.map((voter) => (voter.id === nodeId ? voter : { ...voter, diskId: freshUuid() }))
    await directory.storeIdentity({ clusterId: plan.clusterId, featureLevel: newestLevel, voters: known })
  } finally {
    directory.close()
  }
}

interface Restore {
  readonly broker: StoppedBroker
  readonly directory: BackupDirectory
  readonly manifest: BackupManifest
  readonly plan: Plan
}

async function restoreState(
  options: RestoreOptions,
  restore: Restore,
): Promise<Pick<RestoredBackup, 'placementFile' | 'originalBrokers' | 'untieredTopics'>> {
  const { world, dataDir, nodeId, progress } = options
  const { broker, directory, manifest, plan } = restore
  const logs = new LogRestorer(broker, directory, progress)
  const old = clusterImage.decode(await directory.readObject(manifest.cluster))
  await progress.begin('restoring', bytesOf(manifest.partitions.flatMap(({ chunks }) => chunks)))
  const untieredTopics = summaryOf(manifest).remote === undefined ? tieredTopics(old) : []
  const cluster = restoredCluster(old, { ...plan, untieredTopics })
  await logs.restoreImage(clusterLogName, clusterImage.encode(cluster))
  for (const [index, image] of manifest.groups.entries()) {
    const groups = restoredGroups(groupsImage.decode(await directory.readObject(image)))
    const name = keyOf(old.topics.byName(groupsTopicName)?.id ?? '', index)
    if (groups.groups.size > 0) await logs.restoreImage(name, groupsImage.encode(groups))
  }
  for (const copy of manifest.partitions) {
    const configs = old.topics.byId(copy.topicId)?.configs ?? new Map()
    await logs.restoreRecords(keyOf(copy.topicId, copy.index), copy, configs)
  }
  const partitions = originalPlacements(old)
  const originalBrokers = [...new Set(partitions.flatMap(({ replicas }) => replicas))].sort((a, b) => a - b)
  if (originalBrokers.every((id) => id === nodeId))
    return { placementFile: null, originalBrokers, untieredTopics }
  const path = `${dataDir}/${placementName}`
  await replaceWholeFile(filesOf(world), path, [
    Buffer.from(`${JSON.stringify({ version: 1, partitions })}\n`),
  ])
  return { placementFile: path, originalBrokers, untieredTopics }
}
