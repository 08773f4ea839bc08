/** What the supervisor does in the data directory of its host. */
import { randomBytes } from 'node:crypto'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { messageOf } from '../../../base/errors.ts'
import type { BrokerEvent } from '../../../base/event.ts'
import { furtherBrokerDirectory, furtherBrokersDirectory } from '../../../broker/storage/host-directory.ts'
import { DataFolderRefused, directoryInUse, readIdentity } from '../../../broker/storage/identity.ts'
import type { Settings } from '../../../config/settings.ts'
import type { Disk } from '../../../io/world.ts'
import { firstIdOf } from '../../supervisor/layout.ts'
import type { BrokerOptions } from '../start-options.ts'
import type { Remembered } from './host-options.ts'

/**
 * Locks the data directory until this process ends, and checks that its brokers belong together. The brokers' own locks
 * do not keep a second supervisor out, because each is free while its broker restarts.
 * @throws DataFolderRefused, Faulted
 */
export function claimDirectory(disk: Disk, options: BrokerOptions, storedIds: readonly number[]): Remembered {
  const { dataDir, nodeId, voters, join } = options
  disk.mkdir(furtherBrokersDirectory(dataDir))
  if (disk.lock(`${furtherBrokersDirectory(dataDir)}/lock`) === null) throw directoryInUse(dataDir)
  const identity = readIdentity(disk, dataDir)
  const foundsCluster = identity === null && join.length === 0 && voters.every(({ id }) => id === nodeId)
  if (foundsCluster && storedIds.length > 0) {
    throw new DataFolderRefused(
      `the data directory ${dataDir} holds further brokers but no identity.json of the first: restore its files from a ` +
        'backup, or see "A lost majority" in docs/recovery.md',
    )
  }
  for (const id of storedIds) {
    const path = furtherBrokerDirectory(dataDir, id)
    if (firstIdOf(id) !== nodeId) {
      throw new DataFolderRefused(
        `${path} belongs to the host of node ${firstIdOf(id)}, and this one was started as node ${nodeId}`,
      )
    }
    const [own, other] = [identity?.clusterId, readIdentity(disk, path)?.clusterId]
    if (own && other && own !== other) {
      throw new DataFolderRefused(
        `${path} belongs to cluster ${other}, and ${dataDir} to cluster ${own}: restore the first broker's files of ` +
          `that cluster, or move ${path} away`,
      )
    }
  }
  return identity ?? { voters: [], seeds: [] }
}

/**
 * Makes the peer ports of a cluster on one machine require a secret, or any user of the machine could bypass SASL and ACLs.
 * The modes for a rollout do not apply, because all its brokers start together.
 */
export function securePeerPorts(settings: Settings, secretDirectory: string): void {
  settings.set('lograft.peer.secret.mode', 'require', 'flag')
  // These connections stay on loopback, for which a certificate is rarely valid.
  settings.set('lograft.peer.tls.mode', 'allow', 'flag')
  if (settings.get('lograft.peer.secret.file') !== '') return
  const path = `${secretDirectory}/secret`
  // Each start has a new secret, because a copy of the directory may have exposed the last one.
  rmSync(path, { force: true })
  writeFileSync(path, randomBytes(32).toString('hex'), { mode: 0o600, flag: 'wx' })
  settings.set('lograft.peer.secret.file', path, 'flag')
}

/** Renames the directory instead of deleting it, because `damaged/` and `orphans/` in it are for an operator. */
export function setAside(dataDir: string, node: number): BrokerEvent {
  const path = furtherBrokerDirectory(dataDir, node)
  const what = `broker ${node} has left the cluster`
  try {
    renameSync(path, `${path}.removed`)
    return {
      level: 'info',
      event: 'host.broker.removed',
      message: `${what}: ${path}.removed can be deleted`,
      node,
    }
  } catch (error) {
    const message = `${what}, but its directory cannot be renamed: delete ${path} (${messageOf(error)})`
    return { level: 'warn', event: 'host.broker.removed', message, node }
  }
}
