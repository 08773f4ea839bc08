/** `lograft snapshot ...` */

import { createReadStream, createWriteStream, existsSync, renameSync, statSync } from 'node:fs'
import { devNull } from 'node:os'
import { pipeline } from 'node:stream/promises'
import { type Client, KafkaError, type RestoredSnapshot, type Snapshot } from '../../../../client/client.ts'
import { messageOf } from '../../../base/errors.ts'
import { removeFileSync } from '../../../io/node-remove.ts'
import { type ConfirmFlags, confirmOnCluster } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import { visibleBytes } from '../format.ts'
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

interface SaveFlags extends ClientFlags {
  readonly partition: number
  readonly offset: number
  readonly file: string
  readonly allowEmpty?: boolean
}

interface RestoreFlags extends ClientFlags {
  readonly partition: number
  readonly offset?: number
  readonly file: string
}

interface DiscardFlags extends ClientFlags, ConfirmFlags {
  readonly partition: number
  readonly offset?: number
  readonly allowGaps?: boolean
}

export async function runSnapshotSave(topic: string, flags: SaveFlags): Promise<void> {
  const { partition, offset, file } = flags
  const signal = interruptSignal()
  try {
    await withClient(flags, async (client) => {
      const content = readState(flags)
      const saved = await client.snapshots.save({ topic, partition, offset, content }, { signal })
      if (flags.json === true) await printJson(toJson(saved))
      else await print(`${describe(saved)} saved`)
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
    `${file === '-' ? 'stdin' : file} is empty, so no snapshot was saved. If the state really has no bytes, pass --allow-empty`,
  )
}

export function runSnapshotList(topic: string, flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const snapshots = await client.snapshots.list(topic)
    if (flags.json === true) {
      for (const snapshot of snapshots) await printJson(toJson(snapshot))
      return
    }
    if (snapshots.length === 0) return print('no snapshots')
    const rows = snapshots.map(toJson).map((row) => [row.partition, row.offset, row.sizeBytes, row.savedAt])
    return printTable(['PARTITION', 'OFFSET', 'BYTES', 'SAVED'], rows)
  })
}

export async function runSnapshotRestore(topic: string, flags: RestoreFlags): Promise<void> {
  const { file } = flags
  const signal = interruptSignal()
  await withClient(flags, async (client) => {
    const snapshot = await findSnapshot(client, topic, flags)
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
    const { partition, offset } = snapshot
    await confirmOnCluster(`discard the ${describe(snapshot)} saved at ${toJson(snapshot).savedAt}?`, flags)
    try {
      await client
        .admin()
        .discardSnapshot({ topic, partition, offset }, { allowGaps: flags.allowGaps === true })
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
  { partition, offset }: RestoreFlags | DiscardFlags,
): Promise<RestoredSnapshot> {
  const snapshot = await client.snapshots.restore({
    topic,
    partition,
    ...(offset !== undefined && { offset }),
  })
  if (snapshot !== null) return snapshot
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
    if (!isSpecial && existsSync(target)) removeFileSync(target)
    if (signal.aborted) throw new CommandError(`interrupted: ${file} is unchanged`)
    throw toFileError(file, 'written', error)
  }
}

/** Converts an error of the file system. */
function toFileError(file: string, what: 'read' | 'written', error: unknown): unknown {
  const isOfFile = error instanceof Error && 'syscall' in error && !(error instanceof KafkaError)
  return isOfFile ? new CommandError(`--file: ${file} cannot be ${what}: ${messageOf(error)}`) : error
}

function toJson({ topic, partition, offset, sizeBytes, savedAtMs }: Snapshot) {
  return { topic, partition, offset, sizeBytes, savedAt: new Date(savedAtMs).toISOString() }
}

function describe({ topic, partition, offset, sizeBytes }: Snapshot): string {
  return `snapshot of ${topic}-${partition} at offset ${offset}, ${sizeBytes} bytes,`
}
