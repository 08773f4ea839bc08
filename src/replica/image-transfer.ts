/**
 * Brings a follower up to date when its leader has trimmed the entries that it needs: the follower's log is replaced by
 * an empty log that begins where an *image* (Raft's snapshot) ends. For a state machine, the image is its newest saved
 * state. Any other log restarts at the leader's log start, and the image holds the producer states there. A tiered
 * partition's manifest is sent with the image.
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

const noBytes = Buffer.alloc(0)

export class ImageSender {
  readonly #log: Log
  readonly #initial: PlacedMembership
  #loaded: LoadedImage | null = null

  /** `initial` is the membership that applies until the log has a `voters` control entry. */
  constructor(log: Log, initial: PlacedMembership) {
    this.#log = log
    this.#initial = initial
  }

  /**
   * Returns the chunk that `request` asks for, or the first chunk of a newer image if the requested image is gone.
   * Returns null if this member has no image that reaches its own log start. @throws Faulted
   */
  chunk(request: ChunkRequest, bytesMax: number, hasMachine: boolean): InstallRequest | null {
    if (request.position === -1 || this.#loaded?.position !== request.position) {
      this.#loaded = this.#load(hasMachine)
    }
    if (this.#loaded === null) return null
    const { image, ...loaded } = this.#loaded
    const at = loaded.position === request.position ? Math.min(request.received, image.length) : 0
    const chunk = image.subarray(at, at + bytesMax)
    // Release the image with its last chunk. If that chunk is lost, the image is loaded again.
    if (at + chunk.length === image.length) this.#loaded = null
    return { type: 'installRequest', epoch: request.epoch, ...loaded, at, chunk }
  }

  /**
   * Returns null without an image, and while no file descriptor is free. The follower is offered an image again later.
   */
  #newestImage(): ReturnType<Log['images']['newest']> {
    try {
      return this.#log.images.newest()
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

/** The position before the control entries at `offset`. They are excluded because they may not be committed yet. */
function positionBefore(log: Log, offset: number): number {
  const record = log.positionOf(offset)
  return log.controlEntriesBetween(0, record).find((placed) => placed.offset >= offset)?.position ?? record
}

export class ImageReceiver {
  readonly #bytesMax: number
  /** The most recently received chunk, which identifies the image in transfer. */
  #last: InstallRequest | null = null
  #image = noBytes
  #received = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Adds a chunk. Repeated and out-of-order chunks are ignored. If the image is damaged, the transfer restarts. */
  receive(install: InstallRequest): 'incomplete' | 'complete' | 'damaged' | 'too large' {
    const { position, size, crc, at, chunk } = install
    if (size > this.#bytesMax) return 'too large'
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
