/** `lograft backup ...` */
import { mkdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { messageOf, OutOfResources, UpgradeRequired } from '../../../base/errors.ts'
import { storeEndpointFormat, storeUrlFormat } from '../../../config/remote-table.ts'
import { nodeWorld } from '../../../io/node-world.ts'
import { createBackup } from '../../backup/create/create.ts'
import { SpaceLacking } from '../../backup/disk-space.ts'
import { BackupDirectory } from '../../backup/format/backup-directory.ts'
import { type BackupSummary, summaryOf } from '../../backup/format/documents.ts'
import { BackupFailed } from '../../backup/format/errors.ts'
import type { BackupProgress } from '../../backup/progress.ts'
import { restoreBackup } from '../../backup/restore/restore.ts'
import { type StoreFlags, storeAccess } from '../../backup/store-access.ts'
import { chooseBackup, type Verification, verifyBackups } from '../../backup/verify.ts'
import { DataFolderRefused } from '../../recovery/stopped-broker.ts'
import { checkApart, checkOutsideDataDirs } from '../backup-paths.ts'
import { CommandError, UsageError } from '../errors.ts'
import { brokerNames, byteSize, count } from '../format.ts'
import { offlineWorld } from '../offline-world.ts'
import type { VoterAddress } from '../option-values.ts'
import {
  interruptSignal,
  type ProgressBar,
  print,
  printJson,
  printMessage,
  startProgressBar,
} from '../terminal.ts'
import { type ClientFlags, withClientOptions } from '../with-client.ts'

interface CreateFlags extends ClientFlags {
  readonly keep?: number
  readonly full?: boolean
  readonly includeCredentials?: boolean
  readonly includeRemote?: boolean
  readonly spaceCheck: boolean
}

interface VerifyFlags extends StoreFlags {
  readonly backup?: number
  readonly all?: boolean
  readonly json?: boolean
}

interface RestoreFlags extends StoreFlags {
  readonly allowMissing?: boolean
  readonly spaceCheck: boolean
  readonly dataDir: string
  readonly backup?: number
  readonly nodeId?: number
  readonly voters?: readonly VoterAddress[]
  readonly json?: boolean
}

const listedProblemsMax = 20
/** The latest time that a Date holds. */
const dateMsMax = 8.64e15

export async function runBackupCreate(dir: string, flags: CreateFlags): Promise<void> {
  const { keep, full: isFull, includeCredentials, includeRemote, spaceCheck } = flags
  const path = pathOf(dir)
  checkOutsideDataDirs(path)
  const signal = interruptSignal()
  await withClientOptions(flags, async (options) => {
    createPrivateDirectory(path)
    const client = { ...options, signal }
    const created = await withProgress((progress) =>
      createBackup({
        world: nodeWorld(),
        path,
        client,
        progress,
        keep,
        isFull,
        includeCredentials,
        includeRemote,
        spaceCheck,
      }),
    ).catch((error: unknown) => {
      throw signal.aborted ? new CommandError('interrupted: run the command again to continue') : error
    })
    if (flags.json === true) return await printJson(toJson(created))
    await print(`${describe(created)}, of which ${byteSize(created.copiedBytes)} were copied now`)
    await printRemote(
      created,
      'The cluster deletes them by retention and with their topic, and the backup then lacks them; omit --no-include-remote to copy them',
    )
    await printValidity(created)
    if (created.omittedCredentials > 0)
      printMessage('The SCRAM credentials of users were left out; --include-credentials includes them.')
  })
}

export async function runBackupVerify(dir: string, flags: VerifyFlags): Promise<void> {
  checkStoreFlags(flags)
  const directory = new BackupDirectory(nodeWorld().disk, pathOf(dir))
  const verifications = await withProgress((progress) => {
    const numbers = flags.all === true ? directory.completeBackups() : [chooseBackup(directory, flags.backup)]
    return verifyBackups(directory, numbers, progress, storeAccess(nodeWorld(), flags))
  })
  for (const verification of verifications) await printVerification(verification, flags)
  if (verifications.some(({ problems }) => problems.length > 0))
    throw new CommandError(
      'a damaged backup cannot be restored: replace it with `lograft backup create --full`',
    )
  if (verifications.some(({ store }) => store !== undefined && store.missing.length > 0))
    throw new CommandError(
      'the object store lacks records that a backup refers to: ' +
        (flags.remoteUrl === undefined ? 'pass --remote-url if the store has moved' : 'check --remote-url') +
        '. If they are lost, create a new backup, or restore the rest with --allow-missing',
    )
}

async function printVerification(
  verification: Verification,
  { json, remoteUrl }: VerifyFlags,
): Promise<void> {
  const { backup, manifest, store } = verification
  const summary = manifest && summaryOf(manifest)
  const problems = [...verification.problems, ...(store?.missing ?? []).map(({ message }) => message)]
  const intact = problems.length === 0
  const storeChecked = store?.failure === null
  if (json === true) {
    const checked = summary?.remote && { storeChecked }
    return await printJson({ backup, ...(summary && toJson(summary)), intact, problems, ...checked })
  }
  await print(
    `${summary === null ? `backup ${backup}` : describe(summary)}: ${intact ? 'intact' : 'DAMAGED'}`,
  )
  const finding = store?.missing.length === 0 ? 'The store has them' : 'The store lacks some'
  if (summary !== null)
    await printRemote(summary, storeChecked ? finding : 'They are not verified', remoteUrl)
  for (const problem of problems.slice(0, listedProblemsMax)) await print(`  ${problem}`)
  if (problems.length > listedProblemsMax)
    await print(`  and ${problems.length - listedProblemsMax} more files`)
}

export async function runBackupRestore(dir: string, flags: RestoreFlags): Promise<void> {
  checkStoreFlags(flags)
  const { backup, nodeId = 1, allowMissing, spaceCheck } = flags
  const voters = (flags.voters ?? []).map(({ nodeId: id, host, port }) => ({ id, host, port }))
  if (voters.length > 0 && !voters.some(({ id }) => id === nodeId))
    throw new UsageError(`--voters must name the restored broker, whose --node-id is ${nodeId}`)
  const [path, dataDir] = [pathOf(dir), pathOf(flags.dataDir)]
  checkApart(path, dataDir)
  const restored = await withProgress((progress) =>
    restoreBackup({
      world: offlineWorld(dataDir),
      path,
      dataDir,
      progress,
      backup,
      nodeId,
      voters,
      store: storeAccess(nodeWorld(), flags),
      allowMissing,
      spaceCheck,
    }),
  )
  if (flags.json === true) return await printJson(toJson(restored))
  await print(
    `${describe(restored)}: restored to ${dataDir} as node ${nodeId} of cluster ${restored.newClusterId}`,
  )
  await printRemote(
    restored,
    'To read them, start the brokers with remote.log.storage.system.enable=true and that lograft.remote.url. The new cluster never deletes them',
    flags.remoteUrl,
  )
  printMessage('The cluster id is new. Where lograft.cluster.id is set, change it on every broker.')
  if (restored.untieredTopics.length > 0) {
    printMessage(
      `The backup needs no object store, so tiering is turned off for ${restored.untieredTopics.join(', ')}, and all ` +
        'records are on this disk. To tier a topic again, give the brokers a store and set remote.storage.enable=true.',
    )
  }
  if (restored.placementFile !== null) {
    printMessage(
      'Every partition has one replica, on this broker. When the other brokers have joined, ' +
        `\`lograft cluster reassign --file\` restores the original replicas from ${restored.placementFile}, ` +
        `which names ${brokerNames(restored.originalBrokers)}. For brokers with other ids, use ` +
        '`lograft cluster rebalance --replication-factor N`.',
    )
  }
  if (restored.omittedCredentials > 0)
    printMessage('The backup has no SCRAM credentials: create the users again (see docs/backup.md).')
}

/** The errors omit the value, because it may contain credentials. @throws UsageError */
function checkStoreFlags({ remoteUrl = '', remoteEndpoint = '' }: StoreFlags): void {
  if (!storeUrlFormat.pattern.test(remoteUrl))
    throw new UsageError(`--remote-url must be ${storeUrlFormat.description}`)
  if (!storeEndpointFormat.pattern.test(remoteEndpoint))
    throw new UsageError(`--remote-endpoint must be ${storeEndpointFormat.description}`)
}

async function printRemote({ remote }: BackupSummary, consequence: string, movedTo?: string): Promise<void> {
  if (remote === undefined) return
  await print(
    `  It refers to records of ${count(remote.partitions, 'partition')}, ${byteSize(remote.bytes)}, that stay in ` +
      `${movedTo ?? remote.urls.join(', ')}. ${consequence}.`,
  )
}

async function printValidity({ remote, createdMs }: BackupSummary): Promise<void> {
  if (remote === undefined) return
  const until = new Date(Math.min(createdMs + remote.validForMs, dateMsMax)).toISOString()
  await print(
    remote.validForMs === 0
      ? '  It is valid only until the first of them expires. Set lograft.remote.delete.delay.ms to keep expired objects for longer.'
      : `  It is valid at least until ${until}, unless you lower lograft.remote.delete.delay.ms.`,
  )
}

function pathOf(dir: string): string {
  if (dir === '') throw new UsageError('the name of the directory is empty')
  return resolve(dir)
}

/** Creates the directory for its owner only, because a backup has the records of all topics, whatever their ACLs. */
function createPrivateDirectory(path: string): void {
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 })
  } catch (error) {
    throw new CommandError(`the directory ${path} cannot be created: ${messageOf(error)}`)
  }
}

/** @throws CommandError */
async function withProgress<T>(work: (progress: BackupProgress) => Promise<T>): Promise<T> {
  const megabytes = (bytes: number): number => Math.ceil(bytes / 1e6)
  let bar: ProgressBar | undefined
  let [done, total] = [0, 0]
  try {
    return await work({
      async begin(phase, bytes) {
        bar?.stop()
        ;[done, total] = [0, bytes]
        bar = await startProgressBar(`${phase} (MB)`, megabytes(bytes))
      },
      advance(bytes) {
        done = Math.min(total, done + bytes)
        bar?.update(megabytes(done))
      },
      warn: (message) => printMessage(`lograft: warning: ${message}`),
    })
  } catch (error) {
    if (error instanceof OutOfResources)
      throw new CommandError(`${error.message}. Free disk space, and run the command again to continue`)
    if (error instanceof SpaceLacking) {
      throw new CommandError(
        `${error.message}: about ${byteSize(error.neededBytes)} are needed, and ${byteSize(error.freeBytes)} are free. ` +
          'Free disk space, or choose a larger disk. If the file system compresses or grows, pass --no-space-check',
      )
    }
    if (error instanceof UpgradeRequired) {
      throw new CommandError(
        `${error.subject} was written by a newer release of lograft: run \`lograft backup\` of the cluster's release, or a later one`,
      )
    }
    throw error instanceof BackupFailed || error instanceof DataFolderRefused
      ? new CommandError(error.message)
      : error
  } finally {
    bar?.stop()
  }
}

function toJson({ createdMs, ...summary }: BackupSummary) {
  return { ...summary, createdAt: new Date(createdMs).toISOString() }
}

function describe({ backup, createdMs, partitions, sizeBytes }: BackupSummary): string {
  return `backup ${backup} of ${new Date(createdMs).toISOString()}, ${count(partitions, 'partition')}, ${byteSize(sizeBytes)}`
}
