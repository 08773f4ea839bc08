/**
 * The images of the state machine that lives on a log, as files `<offset>-<epoch>.image`. They are created
 * atomically.
 *
 *     'LGIM', uint8 version, int64 offset, int32 epoch, uint32 size, uint32 crc32c of all other bytes, image
 *
 * The newest is kept. A damaged one is reported and renamed to `*.damaged`, so that an operator can examine
 * it.
 */

import { assert } from '../../base/assert.ts'
import { putInt64 } from '../../base/big-endian.ts'
import { crc32c } from '../../base/crc32c.ts'
import { Faulted, UpgradeRequired } from '../../base/errors.ts'
import { imageSuffix, offsetName } from '../files/names.ts'
import type { StoredFile } from '../files/stored-file.ts'
import { readCheckedFile, replaceWholeFile } from '../files/whole-file.ts'
import type { ImagedLog, Images } from '../log.ts'
import type { LogContext, LogFiles } from '../log-context.ts'

const magic = 0x4c47494d
const version = 1
const headerSize = 25

type ImageFilesOptions = LogFiles & Pick<LogContext, 'onEvent'>

interface ImageId {
  readonly offset: number
  readonly epoch: number
}

export class ImageFiles implements Images {
  onCorruption: ((fault: Faulted) => void) | null = null
  readonly #options: ImageFilesOptions
  readonly #writes = new Set<Promise<void>>()

  constructor(options: ImageFilesOptions) {
    this.#options = options
  }

  async write(offset: number, epoch: number, image: Buffer): Promise<void> {
    await this.#track(this.#write(offset, epoch, image).then(() => this.removeBefore({ offset, epoch })))
  }

  /** As `write`, but keeps the older images, which the log needs until it has been replaced. */
  async add(offset: number, epoch: number, image: Buffer): Promise<void> {
    await this.#track(this.#write(offset, epoch, image))
  }

  /** @throws Faulted */
  removeBefore(id: ImageId): void {
    for (const other of this.#list())
      if (compare(other, id) < 0) this.#options.disk.remove(this.#path(other), { isGarbage: true })
  }

  async #track(writing: Promise<void>): Promise<void> {
    this.#writes.add(writing)
    try {
      await writing
    } finally {
      this.#writes.delete(writing)
    }
  }

  /** Resolves when no image is being written. The callers of `write` handle its faults. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#writes)
  }

  async #write(offset: number, epoch: number, image: Buffer): Promise<void> {
    const { disk, directory } = this.#options
    const id = { offset, epoch }
    await replaceWholeFile(this.#options, this.#path(id), [headerOf(id, image, version), image], 'rewrite')
    await disk.syncFolder(directory)
  }

  newestId(): ImageId | null {
    return this.#list().at(-1) ?? null
  }

  newest(log?: ImagedLog): { offset: number; epoch: number; image: Buffer } | null {
    const { disk, directory, onEvent } = this.#options
    const ids = this.#list()
    for (const id of (log === undefined ? ids : usableFor(log, ids)).toReversed()) {
      const image = this.#read(id)
      if (image !== null) return { ...id, image }
      const path = this.#path(id)
      disk.rename(path, `${path}.damaged`, 'control')
      onEvent({
        level: 'error',
        event: 'log.image.damaged',
        message:
          `${path} is damaged, and was renamed to ${path}.damaged. The state is rebuilt from the log or from another ` +
          'replica if either has it, and is offline otherwise. Check the disk',
        folder: directory,
        ...id,
      })
    }
    return null
  }

  peek(): Buffer | null {
    const id = this.newestId()
    return id === null ? null : this.#read(id)
  }

  /** The newest image, if a machine runs on the log. The machine replaces it in its own time. @throws Faulted */
  storedFiles(): StoredFile[] {
    const id = this.onCorruption === null ? null : this.newestId()
    if (id === null) return []
    const path = this.#path(id)
    const storeAgain = async (): Promise<boolean> => {
      this.onCorruption?.(new Faulted('bytes', `${path} cannot be read or fails its checksum`))
      return false
    }
    return [{ path, isIntact: async (read) => this.#decode(id, await read()) !== null, storeAgain }]
  }

  #read(id: ImageId): Buffer | null {
    return this.#decode(id, readCheckedFile(this.#options, this.#path(id)))
  }

  #decode(id: ImageId, bytes: Buffer): Buffer | null {
    if (bytes.length < headerSize) return null
    const image = bytes.subarray(headerSize)
    const found = bytes.readUInt8(4)
    if (!headerOf(id, image, found).equals(bytes.subarray(0, headerSize))) return null
    if (found !== version) throw new UpgradeRequired(`${this.#path(id)}, an image file of version ${found},`)
    return image
  }

  /** The images in the directory, oldest first. */
  #list(): ImageId[] {
    const { disk, directory } = this.#options
    const ids: ImageId[] = []
    for (const name of disk.list(directory)) {
      const match = /^(\d{20})-(\d+)\.image$/.exec(name)
      if (match !== null) ids.push({ offset: Number(match[1]), epoch: Number(match[2]) })
    }
    return ids.sort(compare)
  }

  #path({ offset, epoch }: ImageId): string {
    return `${this.#options.directory}/${offsetName(offset, `-${epoch}${imageSuffix}`)}`
  }
}

/**
 * Leaves out the image of an unfinished installation, which after a restore may belong to a lost history. It stays if the
 * log has no other one to start from, as when a peer has replaced a damaged image.
 */
function usableFor(log: ImagedLog, ids: readonly ImageId[]): readonly ImageId[] {
  const own = ids.filter(
    ({ offset, epoch }) => offset <= log.start || (offset <= log.end && log.epochOf(offset - 1) <= epoch),
  )
  return (own.at(-1)?.offset ?? 0) >= log.start ? own : ids
}

function compare(a: ImageId, b: ImageId): number {
  return a.offset - b.offset || a.epoch - b.epoch
}

function headerOf({ offset, epoch }: ImageId, image: Buffer, fileVersion: number): Buffer {
  assert(image.length <= 0xffffffff, 'an image is smaller than 4 GiB')
  const bytes = Buffer.alloc(headerSize)
  bytes.writeUInt32BE(magic, 0)
  bytes.writeUInt8(fileVersion, 4)
  putInt64(bytes, 5, offset)
  bytes.writeInt32BE(epoch, 13)
  bytes.writeUInt32BE(image.length, 17)
  bytes.writeUInt32BE(crc32c(image, crc32c(bytes.subarray(0, 21))), 21)
  return bytes
}
