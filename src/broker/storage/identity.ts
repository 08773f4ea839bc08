/**
 * identity.json says to which node, disk and cluster a data directory belongs, as Kafka's meta.properties does.
 * It is written when the directory is created, when the broker joins its cluster, when it first meets the other
 * controllers, when the feature level changes, and at each start in a cluster.
 */
import { incarnationMax } from '../../base/member.ts'
import { putUuid } from '../../base/uuid.ts'
import type { Disk } from '../../io/world.ts'
import { readCheckedFile, replaceWholeFile } from '../../log/files/whole-file.ts'
import { newestLevel } from '../../machines/cluster/features.ts'
import type { DiskVersion } from '../../machines/cluster/state.ts'

/** This broker cannot use the data directory. The message says why, and what to do. */
export class DataFolderRefused extends Error {
  override name = 'DataFolderRefused'
  /** Whether another start may succeed without an operator's action. */
  readonly isTemporary: boolean

  constructor(
    message: string,
    { isTemporary = false, ...options }: ErrorOptions & { isTemporary?: boolean } = {},
  ) {
    super(message, options)
    this.isTemporary = isTemporary
  }
}

export function directoryInUse(path: string): DataFolderRefused {
  return new DataFolderRefused(
    `the data directory ${path} is in use by another broker process: stop that one, or choose a different ` +
      'directory with --data-dir',
    { isTemporary: true },
  )
}

export interface DirectoryIdentity {
  readonly nodeId: number
  /**
   * A UUID that is generated with the data directory. A broker whose disk was wiped gets a new one, so that it is not
   * mistaken for its former self.
   */
  readonly diskId: string
  /** See `BrokerIdentity` in peers/handshake.ts for these three. */
  readonly diskEpoch: number
  readonly recoveries: number
  readonly recoveryId: string
  /** The incarnation of this broker's replica of the metadata log (base/member.ts). It rises when that starts over. */
  readonly incarnation: number
  /** This disk has replaced another, and `log repair` has continued none of its replicas here. */
  readonly isRevocable?: boolean
  /** What this disk was before its rollback as a controller, until the cluster has decided about its partitions. */
  readonly pendingRollback?: DiskVersion | undefined
  /** '' until this broker has joined a cluster for the first time. */
  readonly clusterId: string
  /** The controllers that the cluster began with, so that a restart need not name them; [] for a single broker. */
  readonly voters: readonly Voter[]
  /** The brokers that the cluster had when it admitted this one. They are dialed until the image has caught up. */
  readonly seeds: readonly Voter[]
  /** The feature level of the data in the directory. From level 3 on, releases that do not support it refuse it. */
  readonly featureLevel: number
}

/** A controller, with the address on which it listens for other brokers. */
export interface Voter {
  readonly id: number
  readonly host: string
  readonly port: number
  /** Its disk, once known. A broker with the same id and another disk is not this voter. */
  readonly diskId?: string
  /** It knows this broker with a different disk, so this one founds no cluster (cluster/founding.ts). */
  readonly hasRefused?: true
}

/** Returns the configured voters, each with the disk id that the data directory has recorded for it. */
export function withDisks(named: readonly Voter[], known: readonly Voter[]): Voter[] {
  return named.map((voter) => ({ ...known.find(({ id }) => id === voter.id), ...voter }))
}

/** The feature level of a directory or cluster that records none, as with the releases of levels 1 and 2. */
export const unrecordedLevel = 2

/** The file's version: 2 above level 2, so that older releases, which ignore `featureLevel`, refuse the directory. */
const versionAt = (featureLevel: number): number => (featureLevel > unrecordedLevel ? 2 : 1)

/** Reads identity.json; null if there is none. @throws DataFolderRefused when it is damaged or of another version */
export function readIdentity(disk: Disk, directory: string): DirectoryIdentity | null {
  const path = identityPath(directory)
  if (disk.stat(path) === null) return null
  const fields = fieldsOf(readCheckedFile({ disk, files: disk }, path).toString())
  if (fields === null) throw damaged(path, 'it is not a JSON object')
  const { version, nodeId, diskId, clusterId, featureLevel = unrecordedLevel } = fields
  if (typeof version !== 'number') throw damaged(path, "its 'version' is missing")
  if (typeof featureLevel !== 'number' || !Number.isSafeInteger(featureLevel) || featureLevel < 1)
    throw damaged(path, "its 'featureLevel' is not a positive integer")
  if (featureLevel > newestLevel || version > versionAt(newestLevel)) {
    throw new DataFolderRefused(
      `${path} was written by a newer release (version ${version}, feature level ${featureLevel}), and this one ` +
        `supports feature levels up to ${newestLevel}: upgrade this broker`,
    )
  }
  if (version !== versionAt(featureLevel))
    throw damaged(path, "its 'version' does not match its 'featureLevel'")
  if (!Number.isSafeInteger(nodeId)) throw damaged(path, "its 'nodeId' is not a number")
  if (typeof diskId !== 'string' || !putUuid(Buffer.alloc(16), 0, diskId))
    throw damaged(path, "its 'diskId' is not a UUID")
  if (typeof clusterId !== 'string') throw damaged(path, "its 'clusterId' is missing")
  const { diskEpoch = 0, incarnation = 0, recoveries = 0, recoveryId = '' } = fields
  if (!isCount(diskEpoch)) throw damaged(path, "its 'diskEpoch' is not an integer")
  if (!isCount(incarnation) || incarnation > incarnationMax)
    throw damaged(path, "its 'incarnation' is invalid")
  if (!isCount(recoveries) || typeof recoveryId !== 'string')
    throw damaged(path, "its 'recoveries' or 'recoveryId' is invalid")
  const addresses = { voters: votersIn(fields.voters, path), seeds: votersIn(fields.seeds, path) }
  return {
    nodeId: nodeId as number,
    diskId,
    diskEpoch,
    incarnation,
    recoveries,
    recoveryId,
    clusterId,
    featureLevel,
    ...addresses,
    ...(fields.isRevocable === true && { isRevocable: true }),
    ...(fields.pendingRollback !== undefined && {
      pendingRollback: rollbackIn(fields.pendingRollback, path),
    }),
  }
}

/** The identity of a new data directory. */
export function newIdentity(nodeId: number, diskId: string, voters: readonly Voter[]): DirectoryIdentity {
  const standing = { diskEpoch: 0, incarnation: 0, recoveries: 0, recoveryId: '' }
  return { nodeId, diskId, ...standing, clusterId: '', voters, seeds: [], featureLevel: unrecordedLevel }
}

const isCount = (field: unknown): field is number =>
  typeof field === 'number' && Number.isInteger(field) && field >= 0 && field < 2 ** 31

function rollbackIn(field: unknown, path: string): DiskVersion {
  const { diskId, diskEpoch }: { [name: string]: unknown } = typeof field === 'object' ? { ...field } : {}
  if (typeof diskId !== 'string' || !putUuid(Buffer.alloc(16), 0, diskId) || !isCount(diskEpoch))
    throw damaged(path, "its 'pendingRollback' is invalid")
  return { diskId, diskEpoch }
}

function votersIn(field: unknown, path: string): Voter[] {
  if (field === undefined) return []
  if (!Array.isArray(field)) throw damaged(path, "its 'voters' are not a list")
  return field.map((voter: unknown) => {
    const { id, host, port, diskId, hasRefused }: { [name: string]: unknown } =
      typeof voter === 'object' && voter !== null ? { ...voter } : {}
    if (!Number.isSafeInteger(id) || typeof host !== 'string' || !Number.isSafeInteger(port))
      throw damaged(path, "one of its 'voters' has no id, host or port")
    const address = { id: id as number, host, port: port as number }
    return {
      ...address,
      ...(typeof diskId === 'string' && { diskId }),
      ...(hasRefused === true && { hasRefused }),
    }
  })
}

/** Replaces identity.json atomically and durably, and returns its content. @throws Faulted */
export async function writeIdentity(
  disk: Disk,
  directory: string,
  identity: DirectoryIdentity,
): Promise<Buffer> {
  const { featureLevel, nodeId, diskId, clusterId, voters } = identity
  const { diskEpoch, incarnation, recoveries, recoveryId, seeds, isRevocable, pendingRollback } = identity
  const fields = {
    version: versionAt(featureLevel),
    featureLevel,
    nodeId,
    diskId,
    clusterId,
    voters,
    ...(diskEpoch > 0 && { diskEpoch }),
    ...(incarnation > 0 && { incarnation }),
    ...(recoveries > 0 && { recoveries, recoveryId }),
    ...(seeds.length > 0 && { seeds }),
    ...(isRevocable === true && { isRevocable }),
    pendingRollback,
  }
  const content = Buffer.from(`${JSON.stringify(fields, null, 2)}\n`)
  await replaceWholeFile({ disk, files: disk }, identityPath(directory), [content])
  await disk.syncFolder(directory)
  return content
}

export function identityPath(directory: string): string {
  return `${directory}/identity.json`
}

function fieldsOf(text: string): { readonly [name: string]: unknown } | null {
  try {
    const parsed: unknown = JSON.parse(text)
    return typeof parsed === 'object' && parsed !== null ? { ...parsed } : null
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}

function damaged(path: string, what: string): DataFolderRefused {
  return new DataFolderRefused(
    `${path} is damaged: ${what}. Restore it from a backup, or move the whole directory away and start with a ` +
      'new one',
  )
}
