/**
 * Raft's InstallSnapshot. A leader sends a snapshot (called an *image* here) to a follower that needs deleted entries,
 * and the follower installs it.
 */
import { Reader } from '../base/bytes.ts'
import { brokerOf, formatMember } from '../base/member.ts'
import { decodeManifestState } from '../log/state/manifest-format.ts'
import type { InstallRequest } from '../raft/message.ts'
import type { ChunkRequest } from '../raft/ready.ts'
import { divergedFault } from './diverged.ts'
import { ImageReceiver, ImageSender } from './image-transfer.ts'
import { deletablePosition } from './log-trimmer.ts'
import type { MemberContext } from './member-context.ts'
import type { ReplicaSpace } from './replica-space.ts'

export class Installer {
  readonly #context: MemberContext
  readonly #space: ReplicaSpace
  readonly #chunkBytes: number
  readonly #sender: ImageSender
  readonly #receiver = new ImageReceiver()

  constructor(context: MemberContext, space: ReplicaSpace, chunkBytes: number) {
    this.#context = context
    this.#space = space
    this.#chunkBytes = chunkBytes
    this.#sender = new ImageSender(context.log, context.raft.membershipAt(0))
  }

  /**
   * Sends the next chunk of a Raft snapshot to a follower.
   * @throws Faulted if the snapshot cannot be read from disk
   */
  sendChunk(request: ChunkRequest): void {
    const { to } = request
    const message = this.#sender.chunk(request, this.#chunkBytes, this.#context.hasMachine)
    if (message !== null) this.#context.send([{ to, message }])
    else this.#warn(`replica ${formatMember(to)} needs an image to start from, and there is none here`)
  }

  receiveChunk(request: InstallRequest): void {
    const { raft, log, hasMachine } = this.#context
    const { epoch, leaderId, isInstalling } = raft
    if (isInstalling) return
    // Raft compares positions, and a new history may have more of them for fewer changes. A state cannot go back.
    if (hasMachine && request.offset < log.offsetAt(raft.highWatermark)) {
      this.#context.fail(divergedFault(this.#context, { leaderId, position: 0, isConflict: true }))
      return
    }
    const { position, size } = request
    const outcome = this.#receiver.receive(request)
    const { received } = this.#receiver
    if (outcome === 'incomplete')
      this.#context.send([{ to: leaderId, message: { type: 'installReply', epoch, position, received } }])
    else if (outcome === 'complete')
      this.#context.background.spawn(() => this.#install(request, this.#receiver.release()))
    else if (outcome === 'damaged')
      this.#warn(`an image from broker ${brokerOf(leaderId)} arrived damaged, and is requested again`)
    else this.#warn(`an image of ${size} bytes from broker ${brokerOf(leaderId)} is larger than allowed`)
  }

  /** Replaces the log by an empty one that begins where the Raft snapshot `image` ends. */
  async #install(request: InstallRequest, image: Buffer): Promise<void> {
    const context = this.#context
    const { log, hasMachine } = context
    const { offset, start, position, positionEpoch, membership } = request
    const { position: _, ...members } = membership
    context.step({ type: 'installing', nowMs: context.host.nowMs() })
    try {
      const content = hasMachine ? { image, producers: Buffer.alloc(0) } : { producers: image }
      const voters = { kind: 'voters', ...members } as const
      const manifest = request.manifest && decodeManifestState(new Reader(request.manifest))
      if (this.#space.state !== 'available' && !hasMachine) {
        // The disk is short of space. Delete the old records first, so that the new log can be created.
        if (manifest !== undefined) log.adoptManifest(manifest)
        await log.advanceLogStart(Math.min(offset, log.offsetAt(deletablePosition(context))))
      }
      await log.reset({ offset, position, epoch: positionEpoch, start, voters, manifest, ...content })
    } catch (error) {
      context.fail(error)
      return
    }
    context.report('info', 'replica.installed', `the log was replaced and begins at offset ${log.start}`)
    context.step({ type: 'reset', position, positionEpoch, membership })
    context.notify({ type: 'logReplaced' })
  }

  #warn(problem: string): void {
    this.#context.report('warn', 'replica.install.failed', problem)
  }
}
