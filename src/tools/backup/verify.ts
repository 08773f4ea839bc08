/** Reads backups whole and compares every checksum. It writes nothing, so the directory may be read-only. */
import { Faulted, UpgradeRequired } from '../../base/errors.ts'
import { newestLevel } from '../../machines/cluster/features.ts'
import { clusterImage } from '../../machines/cluster/image.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { groupsImage } from '../../machines/groups/image.ts'
import type { BackupDirectory } from './format/backup-directory.ts'
import { type BackupManifest, bytesOf, objectsOf } from './format/documents.ts'
import { BackupDamaged, BackupFailed } from './format/errors.ts'
import type { BackupProgress } from './progress.ts'
import { type StoreAccess, type StoreVerification, verifyStore } from './verify-store.ts'

export interface Verification {
  readonly backup: number
  /** null when the manifest itself is damaged. */
  readonly manifest: BackupManifest | null
  /** A message for each damaged file. */
  readonly problems: readonly string[]
  /** Absent when files are damaged, or without access to the store. */
  readonly store?: StoreVerification | undefined
}

/**
 * Returns the given backup, or else the newest. A given one needs only its manifest, as the catalog may be damaged.
 * @throws BackupFailed
 */
export function chooseBackup(directory: BackupDirectory, number: number | undefined): number {
  if (number !== undefined && directory.hasManifest(number)) return number
  const backups = listBackups(directory)
  if (number === undefined || backups.includes(number)) return number ?? Math.max(...backups)
  throw new BackupFailed(`${directory.path} has no backup ${number}, only ${backups.join(', ')}`)
}

function listBackups(directory: BackupDirectory): number[] {
  try {
    return directory.completeBackups()
  } catch (error) {
    if (!(error instanceof BackupDamaged)) throw error
    throw new BackupDamaged(
      `${error.message}. Choose a backup with --backup N, where manifests/N.json exists`,
    )
  }
}

/** Reads an object once, however many backups share it. @throws BackupFailed or Faulted for a newer format */
export async function verifyBackups(
  directory: BackupDirectory,
  numbers: readonly number[],
  progress: BackupProgress,
  access?: StoreAccess,
): Promise<Verification[]> {
  const manifests = await Promise.all(numbers.map((number) => orProblem(() => directory.manifest(number))))
  const intact = manifests.filter((manifest) => typeof manifest !== 'string')
  const objects = new Map(intact.flatMap(objectsOf).map((object) => [object.sha256, object]))
  const damaged = new Map<string, string>()
  await progress.begin('verifying', bytesOf([...objects.values()]))
  for (const [sha256, object] of objects) {
    const read = await orProblem(() => directory.readObject(object))
    if (typeof read === 'string') damaged.set(sha256, read)
    progress.advance(object.bytes)
  }
  const verifications: Verification[] = []
  for (const [at, manifest] of manifests.entries()) {
    const backup = numbers[at] as number
    if (typeof manifest === 'string') {
      verifications.push({ backup, manifest: null, problems: [manifest] })
      continue
    }
    const problems = [...new Set(objectsOf(manifest).flatMap(({ sha256 }) => damaged.get(sha256) ?? []))]
    const cluster = problems.length === 0 ? await checkReadable(directory, manifest) : undefined
    const store = cluster && access && (await verifyStore(access, manifest.partitions, cluster))
    if (store?.failure) {
      progress.warn(
        `backup ${backup} may lack records, because ${store.failure}. The check needs credentials in AWS's ` +
          'variables or files, and takes the address from --remote-url and --remote-endpoint',
      )
    }
    verifications.push({ backup, manifest, problems, store })
  }
  return verifications
}

/** Resolves with the state of the cluster. @throws UpgradeRequired when newer brokers wrote the images */
async function checkReadable(
  directory: BackupDirectory,
  { cluster, groups }: BackupManifest,
): Promise<ClusterState> {
  const state = clusterImage.decode(await directory.readObject(cluster))
  const { finalizedLevel } = state
  if (finalizedLevel > newestLevel) throw new UpgradeRequired(`a backup of feature level ${finalizedLevel}`)
  for (const image of groups) groupsImage.decode(await directory.readObject(image))
  return state
}

async function orProblem<T>(read: () => T | Promise<T>): Promise<T | string> {
  try {
    return await read()
  } catch (error) {
    if (error instanceof BackupDamaged || (error instanceof Faulted && error.source === 'disk'))
      return error.message
    throw error
  }
}
