/** `lograft snapshot ...` */

import { createReadStream, createWriteStream, existsSync, renameSync, rmSync, statSync } from 'node:fs'
import { devNull } from 'node:os'
import { pipeline } from 'node:stream/promises'
import {
  type Client,
  KafkaError,
  type RestoredSnapshot,
  type Snapshot,
  type SnapshotName,
} from '../../../../client/client.ts'
import { readSavedKey } from '../../../../client/internal.ts'
import { messageOf } from '../../../base/errors.ts'
import { defaultName, seriesLabel } from '../../../protocol/snapshot-series.ts'
import { type ConfirmFlags, confirmOnCluster } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import { visibleBytes } from '../format.ts'
import { forecastDeletion } from '../snapshot-deletion.ts'
import { warnOfGap } from '../snapshot-gaps.ts'
import {
  interruptSignal,
  isOutputClosed,
  print,
  printBytes,
  printJson,
  printMessage,
  printTable,
  printWarning,
} from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface NameFlags extends ClientFlags {
  readonly name?: { readonly name: string; readonly version?: number }
}

interface SaveFlags extends NameFlags {
  readonly partition: number
  readonly offset: number
  readonly file: string
  readonly allowEmpty?: boolean
  readonly replace?: boolean
  readonly keepHistory?: boolean
}

interface RestoreFlags extends NameFlags {
  readonly partition: number
  readonly offset?: number
  readonly file: string
}

interface DiscardFlags extends NameFlags, ConfirmFlags {
  readonly partition: number
  readonly offset?: number
  readonly allowGaps?: boolean
}

interface RetireFlags extends ClientFlags, Required<Pick<NameFlags, 'name'>>, ConfirmFlags {
  readonly partition?: readonly number[]
  readonly allowLoss?: boolean
}

export async function runSnapshotSave(topic: string, flags: SaveFlags): Promise<void> {
  const { partition, offset, file, replace = false, keepHistory = false } = flags
  const signal = interruptSignal()
  try {
    await withClient(flags, async (client) => {
      const name = await resolveName(client, topic, flags)
      const content = readState(flags)
      const saved = await client.snapshots.save(
        { topic, partition, offset, content, replace, keepHistory, ...name },
        { signal },
      )
      if (flags.json === true) return await printJson(toJson(saved))
      await print(`${describe(saved)} saved`)
      printMessage(await forecastDeletion(client, saved))
    })
  } catch (error) {
    if (signal.aborted) throw new CommandError('interrupted: no snapshot was saved')
    throw toFileError(file, 'read', error)
  } finally {
    if (file === '-') process.stdin.destroy()
  }
}

/**
 * Refuses an empty state, because that is what a failed command leaves in a pipe or a file. The null device is
 * accepted, because a user who names it wants an empty snapshot.
 */
async function* readState({ file, allowEmpty = false }: SaveFlags): AsyncGenerator<Buffer> {
  const input: AsyncIterable<Buffer> =
    file === '-' ? process.stdin : createReadStream(file, { highWaterMark: 1024 * 1024 })
  let bytes = 0
  for await (const chunk of input) {
    bytes += chunk.length
    yield chunk
  }
  if (bytes > 0 || allowEmpty || file === devNull) return
  throw new CommandError(
    `${file === '-' ? 'stdin' : file} is empty, so no snapshot was saved. It would replace the records with an empty state. If the state really has no bytes, pass --allow-empty`,
  )
}

export function runSnapshotList(topic: string, flags: NameFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const snapshots =
      flags.name === undefined
        ? (await client.snapshots.series(topic)).flatMap((series) => series.snapshots)
        : await client.snapshots.list(topic, flags.name)
    snapshots.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
    if (flags.json === true) {
      for (const snapshot of snapshots) await printJson(toJson(snapshot))
      return
    }
    if (snapshots.length === 0) return print('no snapshots')
    // Scripts read four columns from the topics that have only unnamed snapshots.
    const showsNames =
      process.stdout.isTTY ||
      flags.name !== undefined ||
      snapshots.some(({ name = defaultName }) => name !== defaultName)
    const rows = snapshots
      .map(toJson)
      .map(({ name = defaultName, version = 1, ...row }) => [
        ...[row.partition, row.offset, row.sizeBytes, row.savedAt],
        ...(showsNames ? [name, version] : []),
      ])
    return printTable(
      ['PARTITION', 'OFFSET', 'BYTES', 'SAVED', ...(showsNames ? ['NAME', 'VERSION'] : [])],
      rows,
    )
  })
}

export function runSnapshotGet(topic: string, key: string, flags: NameFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const found = await readSavedKey(client.snapshots, topic, Buffer.from(key), flags.name)
    if (found.length === 0)
      throw new CommandError(
        `the newest snapshots of ${topic} lack the key '${key}'; later events may have created it`,
      )
    const rows = found.map(({ savedAtMs, ...saved }) => ({
      ...saved,
      savedAt: new Date(savedAtMs).toISOString(),
    }))
    if (flags.json === true) for (const row of rows) await printJson({ topic, key, ...row })
    else
      for (const row of rows)
        await print([
          `${seriesLabel(row)}, partition ${row.partition}, offset ${row.offset}, saved ${row.savedAt}`,
          `  ${JSON.stringify(row.state)}`,
        ])
  })
}

export function runSnapshotRetire(topic: string, flags: RetireFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const { name, version } = flags.name
    const only = flags.partition && { partitions: flags.partition }
    const where = flags.partition?.map((partition) => `${topic}-${partition}`).join(', ') ?? topic
    const what = `snapshots ${version === undefined ? name : seriesLabel({ name, version })} of ${where}`
    await confirmOnCluster(`delete the ${what}, and the records that only they hold?`, flags)
    await client
      .admin()
      .retireSnapshots({ topic, ...flags.name, ...only, allowLoss: flags.allowLoss === true })
    if (flags.json === true) await printJson({ topic, name, version: version ?? null, ...only })
    else await print(`${what} retired`)
  })
}

/** Completes a name with its only version, so that no command picks one of several by itself. */
async function resolveName(
  client: Client,
  topic: string,
  { name: given, partition }: NameFlags & { readonly partition: number },
): Promise<SnapshotName> {
  if (given === undefined || given.version !== undefined) return given ?? {}
  const versions = (await client.snapshots.series(topic, { partitions: [partition] })).filter(
    ({ name }) => name === given.name,
  )
  if (versions.length > 1)
    throw new CommandError(`--name: choose one of ${versions.map(seriesLabel).join(', ')}`)
  return { name: given.name, version: versions[0]?.version ?? 1 }
}

export async function runSnapshotRestore(topic: string, flags: RestoreFlags): Promise<void> {
  const { file } = flags
  const signal = interruptSignal()
  await withClient(flags, async (client) => {
    const snapshot = await findSnapshot(client, topic, flags)
    warnOfGap(snapshot)
    if (file === '-') {
      for await (const chunk of snapshot.content) {
        await printBytes(process.stdout.isTTY ? Buffer.from(visibleBytes(chunk)) : chunk)
        if (signal.aborted && !isOutputClosed()) throw new CommandError('interrupted: discard the output')
        if (isOutputClosed()) return
      }
    } else await writeFile(file, snapshot.content, signal)
    const summary = flags.json === true ? JSON.stringify(toJson(snapshot)) : `${describe(snapshot)} restored`
    if (file === '-') printMessage(summary)
    else await print(`${summary}`)
  })
}

export function runSnapshotDiscard(topic: string, flags: DiscardFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const snapshot = await findSnapshot(client, topic, flags)
    const { partition, offset, name = defaultName, version = 1 } = snapshot
    await confirmOnCluster(`discard the ${describe(snapshot)} saved at ${toJson(snapshot).savedAt}?`, flags)
    try {
      await client
        .admin()
        .discardSnapshot({ topic, partition, offset, name, version }, { allowGaps: flags.allowGaps === true })
    } catch (error) {
      if (error instanceof KafkaError && error.retriable)
        printWarning(`repeat the command with --offset ${offset}, which cannot discard a second snapshot`)
      throw error
    }
    if (flags.json === true) await printJson(toJson(snapshot))
    else await print(`${describe(snapshot)} discarded`)
  })
}

/** Finds the snapshot at `offset`, or else the newest. */
async function findSnapshot(
  client: Client,
  topic: string,
  flags: RestoreFlags | DiscardFlags,
): Promise<RestoredSnapshot> {
  const { partition, offset } = flags
  const snapshot = await client.snapshots.restore({
    topic,
    partition,
    ...(await resolveName(client, topic, flags)),
    ...(offset !== undefined && { offset }),
  })
  if (snapshot !== null) return snapshot
  if (flags.name === undefined) {
    const saved = (await client.snapshots.series(topic, { partitions: [partition] })).filter(
      ({ snapshots }) => snapshots.length > 0,
    )
    if (saved.length > 0 && saved.every(({ name }) => name !== defaultName))
      throw new CommandError(
        `${topic}-${partition} has only named snapshots: pass --name with one of ${saved.map(seriesLabel).join(', ')}`,
      )
  }
  const which = offset === undefined ? 'no snapshot' : `no snapshot at offset ${offset}`
  throw new CommandError(`${topic}-${partition} has ${which}: lograft snapshot list ${topic} shows all`)
}

/** Writes to a temporary file and renames it, so that a regular file is either complete or unchanged. */
async function writeFile(
  file: string,
  content: RestoredSnapshot['content'],
  signal: AbortSignal,
): Promise<void> {
  const isSpecial = existsSync(file) && !statSync(file).isFile()
  const target = isSpecial ? file : `${file}.partial`
  try {
    await pipeline(content, createWriteStream(target), { signal })
    if (!isSpecial) renameSync(target, file)
  } catch (error) {
    if (!isSpecial && existsSync(target)) rmSync(target, { force: true })
    if (signal.aborted) throw new CommandError(`interrupted: ${file} is unchanged`)
    throw toFileError(file, 'written', error)
  }
}

/** Converts an error of the file system. */
function toFileError(file: string, what: 'read' | 'written', error: unknown): unknown {
  const isOfFile = error instanceof Error && 'syscall' in error && !(error instanceof KafkaError)
  return isOfFile ? new CommandError(`--file: ${file} cannot be ${what}: ${messageOf(error)}`) : error
}

function toJson({ topic, partition, offset, sizeBytes, savedAtMs, name, version }: Snapshot) {
  return { topic, partition, offset, sizeBytes, savedAt: new Date(savedAtMs).toISOString(), name, version }
}

function describe({
  topic,
  partition,
  offset,
  sizeBytes,
  name = defaultName,
  version = 1,
}: Snapshot): string {
  const label = name === defaultName ? '' : `${seriesLabel({ name, version })} `
  return `snapshot ${label}of ${topic}-${partition} at offset ${offset}, ${sizeBytes} bytes,`
}
