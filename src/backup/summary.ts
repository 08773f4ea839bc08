import { bytesOf, type Manifest, objectsOf } from './format/documents.ts'

export interface BackupSummary {
  readonly backup: number
  readonly clusterId: string
  readonly createdMs: number
  /** Without those of group and transaction coordinators. */
  readonly partitions: number
  /** Including the objects that it shares with other backups. */
  readonly sizeBytes: number
  readonly omittedCredentials: number
}

export function summaryOf(manifest: Manifest): BackupSummary {
  const { number: backup, clusterId, createdMs, partitions, omittedCredentials } = manifest
  const sizeBytes = bytesOf(objectsOf(manifest))
  return { backup, clusterId, createdMs, partitions: partitions.length, sizeBytes, omittedCredentials }
}
