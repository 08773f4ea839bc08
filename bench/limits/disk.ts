/**
 * What the disk can do for brokers that sync: only their writes, without sockets, checksums or the page cache.
 * Each broker makes one durable write after the other to its write-ahead log, and appends the same amount to a segment.
 */
import { randomFillSync } from 'node:crypto'
import { constants } from 'node:fs'
import { type FileHandle, mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Transfer } from '../samples.ts'

/** Labels its column in tables. */
export const bareDisk = 'bare disk'

const chunkBytes = 2 ** 20
const walBytes = 16 * chunkBytes

interface Files {
  readonly wal: FileHandle
  readonly segment: FileHandle
}

/**
 * Returns the bytes of one broker, because each of them stores every record.
 * @param roundBytes the size of a write to the write-ahead log: whole pages, and at most 1 MiB
 */
export async function writeBare(brokers: number, roundBytes: number, seconds: number): Promise<Transfer> {
  // O_DIRECT needs aligned memory, and V8 maps whole pages for a resizable ArrayBuffer.
  const memory = Reflect.construct(ArrayBuffer, [chunkBytes, { maxByteLength: chunkBytes }]) as ArrayBuffer
  const chunk = randomFillSync(new Uint8Array(memory))
  const directory = await mkdtemp(join(tmpdir(), 'bare-disk-'))
  const all: Files[] = []
  try {
    for (let id = 1; id <= brokers; id++) all.push(await createFiles(join(directory, String(id)), chunk))
    const startMs = performance.now()
    const written = await Promise.all(
      all.map((files) => writeUntil(startMs + seconds * 1000, files, chunk, roundBytes)),
    )
    const bytes = written.reduce((total, own) => total + own) / brokers
    return { bytes, seconds: (performance.now() - startMs) / 1000 }
  } finally {
    for (const { wal, segment } of all) await Promise.all([wal.close(), segment.close()])
    await rm(directory, { recursive: true })
  }
}

async function createFiles(prefix: string, chunk: Uint8Array): Promise<Files> {
  const { O_CREAT, O_DIRECT, O_DSYNC, O_WRONLY } = constants
  const wal = await open(`${prefix}.wal`, O_CREAT | O_WRONLY | O_DIRECT | O_DSYNC)
  // A durable write is fastest when its blocks exist already.
  for (let at = 0; at < walBytes; at += chunkBytes) await wal.write(chunk)
  return { wal, segment: await open(`${prefix}.log`, O_CREAT | O_WRONLY | O_DIRECT) }
}

async function writeUntil(
  endMs: number,
  { wal, segment }: Files,
  chunk: Uint8Array,
  roundBytes: number,
): Promise<number> {
  let bytes = 0
  let appending: Promise<unknown> = Promise.resolve()
  for (let appended = 0; performance.now() < endMs;) {
    await wal.write(chunk, 0, roundBytes, bytes % (walBytes - roundBytes))
    bytes += roundBytes
    if (bytes - appended < chunkBytes) continue
    await appending
    appending = segment.write(chunk)
    appended += chunkBytes
  }
  await appending
  await segment.datasync()
  return bytes
}
