/** Both ends of the call with which a starting broker replaces its damaged metadata image by that of a peer. */
import { crc32c } from '../../base/crc32c.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { patchBytesMax } from '../../log/damage/patch.ts'
import type { Images, LogView } from '../../log/log.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'

type Image = NonNullable<ReturnType<Images['newest']>>

const noImage: Image = { offset: 0, epoch: 0, image: Buffer.alloc(0) }

export function serveMetadataImage(calls: Pick<PeerCalls, 'serve'>, images: Images): void {
  calls.serve(peerCalls.metadataImage, ({ position }) => {
    const { offset, epoch, image } = intactImage(images)
    const chunk = image.subarray(position, position + patchBytesMax)
    return { offset, epoch, size: image.length, crc: crc32c(image), chunk }
  })
}

function intactImage(images: Images): Image {
  try {
    const [id, image] = [images.newestId(), images.peek()]
    return id === null || image === null ? noImage : { ...id, image }
  } catch (error) {
    if (error instanceof Faulted) return noImage
    throw error
  }
}

/**
 * Stores the image of `broker` if `log` can continue from it, and returns its size; otherwise 0. An image holds only
 * committed changes, so it may end after the log. The log itself stays as it is, and so does the broker's vote.
 * @throws Faulted
 */
export async function copyMetadataImage(
  calls: Pick<PeerCalls, 'call'>,
  broker: number,
  log: LogView & { readonly images: Images },
): Promise<number> {
  const { offset, epoch, image } = await fetchImage(calls, broker)
  if (offset < log.start) return 0
  // An older epoch at the same offset shows a peer from a history that a restore has given up.
  if (epoch < log.epochOf(Math.min(offset, log.end) - 1)) return 0
  await log.images.write(offset, epoch, image)
  return image.length
}

async function fetchImage(calls: Pick<PeerCalls, 'call'>, broker: number): Promise<Image> {
  const chunks: Buffer[] = []
  try {
    for (let position = 0; ;) {
      const { offset, epoch, size, crc, chunk } = await calls.call(broker, peerCalls.metadataImage, {
        position,
      })
      chunks.push(Buffer.from(chunk))
      position += chunk.length
      if (position < size && chunk.length > 0) continue
      // The checksum also fails if the peer has written a new image between two chunks.
      const image = Buffer.concat(chunks)
      return crc32c(image) === crc ? { offset, epoch, image } : noImage
    }
  } catch (error) {
    if (error instanceof Refused) return noImage
    throw error
  }
}
