/**
 * The metadata of classic members in memory. Most of it is usually a list of topics that is the same for all members and
 * protocols, so a group holds each distinct part once. The parts are Latin-1 strings, which compare by value and are
 * smaller than buffers.
 */

export interface MemberMetadata {
  /** The version and topics of a consumer's subscription; '' for metadata in a different format. */
  readonly topics: string
  readonly rest: string
}

export const noMetadata: MemberMetadata = { topics: '', rest: '' }

/** The int16 version, and the int32 count of the topics. */
const headerBytes = 6

export function splitMetadata(bytes: Buffer): MemberMetadata {
  const end = topicsEnd(bytes)
  return { topics: bytes.toString('latin1', 0, end), rest: bytes.toString('latin1', end) }
}

export const metadataBytes = ({ topics, rest }: MemberMetadata): Buffer =>
  Buffer.from(topics + rest, 'latin1')

export const metadataLength = ({ topics, rest }: MemberMetadata): number => topics.length + rest.length

export const isSameMetadata = (one: MemberMetadata, other: MemberMetadata): boolean =>
  one.topics === other.topics && one.rest === other.rest

export function topicCount({ topics }: MemberMetadata): number {
  return topics === '' ? 0 : Buffer.from(topics.slice(0, headerBytes), 'latin1').readUInt32BE(2)
}

function topicsEnd(bytes: Buffer): number {
  if (bytes.length < headerBytes) return 0
  let end = headerBytes
  for (let left = bytes.readUInt32BE(2); left > 0; left--) {
    if (end + 2 > bytes.length) return 0
    end += 2 + bytes.readUInt16BE(end)
  }
  return end > bytes.length ? 0 : end
}

/** Replaces the parts of metadata by equal strings that it has seen before, so that their copies can be collected. */
export class MetadataPool {
  readonly #parts = new Map<string, string>()

  share({ topics, rest }: MemberMetadata): MemberMetadata {
    return { topics: this.#share(topics), rest: this.#share(rest) }
  }

  #share(part: string): string {
    const known = this.#parts.get(part)
    if (known === undefined) this.#parts.set(part, part)
    return known ?? part
  }
}
