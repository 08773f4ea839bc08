/**
 * What a start checks of a replica apart from its log: its broker's identity, its standing, its vote and the image of its
 * machine. It changes nothing and takes no lock, so the broker may be running.
 */
import { Faulted } from '../../base/errors.ts'
import { clusterLogName, hasMachine } from '../../broker/partitions/internal-topics.ts'
import { parseDirectory } from '../../broker/partitions/partition-table.ts'
import { brokerDirectories } from '../../broker/storage/host-directory.ts'
import { DataFolderRefused, identityPath, readIdentity } from '../../broker/storage/identity.ts'
import { StandingStore } from '../../broker/storage/standing-store.ts'
import { basename, dirname } from '../../io/paths.ts'
import type { Disk } from '../../io/world.ts'
import { FilePool } from '../../log/files/file-pool.ts'
import { requireImage } from '../../log/recovery/missing-files.ts'
import {
  type Finding,
  type KnownLog,
  logDirectories,
  type VerifyOptions,
  type VerifyReport,
  verify,
} from '../../log/recovery/verify.ts'
import { isDamage } from '../../log/segment/segment.ts'
import { ControlLog } from '../../log/state/control-log.ts'
import { ImageFiles } from '../../log/state/images.ts'
import { HardStateFile } from '../../replica/hard-state-file.ts'
import { topicNamesIn } from './topic-names.ts'

export interface ExpectedReplica {
  readonly name: string
  readonly directory: string
  readonly hasMachine: boolean
}

/** Returns why a start would not open the replica even with an intact log; null if it would. @throws Faulted */
export function replicaFault(disk: Disk, standings: StandingStore, replica: ExpectedReplica): Faulted | null {
  const { name, directory } = replica
  const log = { disk, files: new FilePool({ disk, openMax: 2 }), directory, onEvent: () => {} }
  try {
    standings.check(name)
    new HardStateFile(log).read()
    const start = replica.hasMachine ? ControlLog.load(log).controlEntries.start : 0
    requireImage(log, start)
    if (start === 0 || new ImageFiles(log).peek() !== null) return null
    return new Faulted(
      'bytes',
      `${directory} starts at offset ${start}, and the image of the state below is damaged`,
    )
  } catch (error) {
    if (isDamage(error)) return error
    throw error
  } finally {
    log.files.releaseDirectory(directory)
  }
}

/** As `verify`, but also checks every replica in or below the path that its broker expects. @throws Faulted */
export async function verifyReplicas(options: VerifyOptions): Promise<VerifyReport> {
  const { disk, resolve = (path) => path } = options
  const path = resolve(options.path)
  if (disk.stat(path)?.isFolder !== true) return await verify(options)
  const dataDirs = brokerDirectories(disk, path)
  const parents = [path, ...[path, ...logDirectories(disk, path)].map(dirname)].filter(
    (one) => basename(one) === 'partitions',
  )
  const known = new Map<string, KnownLog>()
  const findings: Finding[] = []
  for (const dataDir of new Set([...dataDirs, ...parents.map(dirname)])) {
    if (disk.stat(`${dataDir}/inventory`) === null) continue
    const fault = dataDirs.includes(dataDir) ? identityFault(disk, dataDir) : null
    if (fault !== null)
      findings.push({ kind: 'damage', path: identityPath(dataDir), position: null, detail: fault })
    const standings = new StandingStore(disk, dataDir)
    const topics = await topicNamesIn(disk, dataDir)
    const replicas = [...standings.listed()].sort().map(
      (name): ExpectedReplica => ({
        name,
        directory: `${dataDir}/partitions/${name}`,
        hasMachine:
          name === clusterLogName || hasMachine(topics.get(parseDirectory(name)?.topicId ?? '') ?? ''),
      }),
    )
    const selected = replicas.filter(
      ({ directory }) => directory === path || basename(dirname(path)) !== 'partitions',
    )
    for (const { name, directory } of selected) {
      const required = standings.requiredFiles(name)
      // Only a replica that has had peers stores a vote.
      known.set(directory, { wasSynced: required.has('barrier'), hasPeers: required.has('vote') })
    }
    findings.push(
      ...findingsIn(
        disk,
        dataDir,
        selected.filter((one) => isSuspect(disk, standings, one)),
      ),
    )
  }
  const report = await verify({ ...options, knownLog: (directory) => known.get(resolve(directory)) })
  return { ...report, findings: [...findings, ...report.findings] }
}

/** Returns why a start would refuse the identity of a data directory that has been used; null if it would not. */
function identityFault(disk: Disk, dataDir: string): string | null {
  try {
    return readIdentity(disk, dataDir) === null ? 'it is missing, so the broker does not start' : null
  } catch (error) {
    if (error instanceof DataFolderRefused || error instanceof Faulted) return error.message
    throw error
  }
}

function isSuspect(disk: Disk, standings: StandingStore, replica: ExpectedReplica): boolean {
  try {
    return replicaFault(disk, standings, replica) !== null
  } catch (error) {
    if (error instanceof Faulted) return true
    throw error
  }
}

/** Checks the suspects against the present inventory, because a running broker may have deleted them or their files. */
function findingsIn(disk: Disk, dataDir: string, suspects: readonly ExpectedReplica[]): Finding[] {
  if (suspects.length === 0) return []
  const standings = new StandingStore(disk, dataDir)
  return suspects.flatMap((replica): Finding[] => {
    const fault = replicaFault(disk, standings, replica)
    return fault === null
      ? []
      : [{ kind: 'damage', path: replica.directory, position: null, detail: fault.description }]
  })
}
