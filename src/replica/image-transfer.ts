/**
 * Brings a follower up to date when the leader has deleted the entries that the follower needs. The follower's log is
 * replaced by an empty log that begins where an *image* (Raft's snapshot) ends. If the log feeds a state machine, the
 * image is the machine's newest saved state. Otherwise the image holds the producer states at the leader's log start.
 * For a tiered partition, the leader also sends the manifest, which lists the records in the object store.
 *
 * ImageSender, on the leader, splits the image into chunks. ImageReceiver, on the follower, reassembles them. Each
 * holds one image at a time.
 */
import { Reader } from '../base/bytes.ts'
import { crc32c } from '../base/crc32c.ts'
import { OutOfResources } from '../base/errors.ts'
import type { Log } from '../log/log.ts'
import { decodeManifestState, encodeManifestState } from '../log/state/manifest-format.ts'
import type { PlacedMembership } from '../raft/membership.ts'
import type { InstallRequest } from '../raft/message.ts'
import type { ChunkRequest } from '../raft/ready.ts'
import { membershipsIn } from './log-summary.ts'

/** An image, and where a log that follows it begins. */
type LoadedImage = Omit<InstallRequest, 'type' | 'epoch' | 'at' | 'chunk'> & { readonly image: Buffer }

/** The largest image that a follower accepts. */
const imageBytesMax = 1_073_741_824
const noBytes = Buffer.alloc(0)

export class ImageSender {
  readonly #log: Log
  readonly #initial: PlacedMembership
  #loaded: LoadedImage | null = null

  /** `initial` is the set of voters that applies until a log entry changes the voters. */
  constructor(log: Log, initial: PlacedMembership) {
    this.#log = log
    this.#initial = initial
  }

  /**
   * Returns the snapshot chunk that `request` asks for, or the first chunk of a newer snapshot if the requested one is
   * gone. Returns null if this replica has no snapshot that covers everything before its log start.
   * @throws Faulted
   */
  chunk(request: ChunkRequest, bytesMax: number, hasMachine: boolean): InstallRequest | null {
    if (request.position === -1 || this.#loaded?.position !== request.position) {
      this.#loaded = this.#load(hasMachine)
    }
    if (this.#loaded === null) return null
    const { image, ...loaded } = this.#loaded
    const at = loaded.position === request.position ? Math.min(request.received, image.length) : 0
    const chunk = image.subarray(at, at + bytesMax)
    // Free the snapshot's memory when its last chunk is sent. If that chunk is lost, the snapshot is loaded again.
    if (at + chunk.length === image.length) this.#loaded = null
    return { type: 'installRequest', epoch: request.epoch, ...loaded, at, chunk }
  }

  /**
   * Returns null without an image, and while no file descriptor is free. The follower is offered an image again later.
   */
  #newestImage(): ReturnType<Log['images']['newest']> {
    try {
      return this.#log.images.newest(this.#log)
    } catch (error) {
      if (error instanceof OutOfResources) return null
      throw error
    }
  }

  #load(hasMachine: boolean): LoadedImage | null {
    const log = this.#log
    const newest = hasMachine ? this.#newestImage() : null
    if (hasMachine && (newest === null || newest.offset < log.start)) return null
    // The image of a machine ends where a batch ends, so the new log has no partly hidden batch.
    const { offset, position, start } =
      newest === null
        ? log.base
        : { offset: newest.offset, position: positionBefore(log, newest.offset), start: newest.offset }
    const image = newest?.image ?? log.producersBelow(offset)
    return {
      position,
      positionEpoch: log.epochBefore(position),
      offset,
      start,
      membership: membershipsIn(log.controlEntriesBetween(0, position)).at(-1) ?? this.#initial,
      ...(log.manifest.revision > 0 && { manifest: encodeManifestState(log.manifest) }),
      size: image.length,
      crc: crc32c(image),
      image,
    }
  }
}

/**
 * Converts a record offset to a position in the Raft log. Raft entries that hold no records have a position but use no
 * offset, so several positions can map to one offset. Returns the lowest of these positions, because a snapshot must
 * not cover entries that may be uncommitted.
 */
function positionBefore(log: Log, offset: number): number {
  const record = log.positionOf(offset)
  return log.controlEntriesBetween(0, record).find((placed) => placed.offset >= offset)?.position ?? record
}

export class ImageReceiver {
  /** The most recently received chunk, which identifies the snapshot that is being received. */
  #last: InstallRequest | null = null
  #image = noBytes
  #received = 0

  /**
   * Adds a chunk to the snapshot. Repeated and out-of-order chunks are ignored. If the complete snapshot is damaged,
   * the transfer restarts.
   */
  receive(install: InstallRequest): 'incomplete' | 'complete' | 'damaged' | 'too large' {
    const { position, size, crc, at, chunk } = install
    if (size > imageBytesMax) return 'too large'
    const last = this.#last
    if (last === null || last.position !== position || last.size !== size || last.crc !== crc) {
      this.#image = Buffer.allocUnsafeSlow(size)
      this.#received = 0
    }
    this.#last = install
    if (at === this.#received && at + chunk.length <= size) {
      chunk.copy(this.#image, at)
      this.#received += chunk.length
    }
    if (this.#received < size) return 'incomplete'
    if (crc32c(this.#image) === crc) return 'complete'
    this.#last = null
    this.#received = 0
    return 'damaged'
  }

  /** Bytes of the image that have arrived. */
  get received(): number {
    return this.#received
  }

  /** Returns the complete image, and resets the receiver. */
  release(): Buffer {
    const image = this.#image
    this.#last = null
    this.#image = noBytes
    this.#received = 0
    return image
  }
}

/**
 * The offset below which an installation costs a log that ends in `lastEpoch` nothing: the leader has deleted those
 * offsets, or its manifest shows the same records in the object store.
 */
export function coveredEnd({ start, manifest }: InstallRequest, lastEpoch: number): number {
  if (manifest === undefined) return start
  const uploaded = decodeManifestState(new Reader(manifest))
  const later = uploaded.epochs.find(({ epoch }) => epoch > lastEpoch)
  return Math.min(start, Math.max(later?.offset ?? start, uploaded.start))
}
