import { createCipheriv } from 'node:crypto'

export const spoolKeyBytes = 32
const blockBytes = 16

/** Encrypts or decrypts the bytes at a position of a file, with AES-CTR. Each file needs a key of its own. */
export function applyKeystream(key: Buffer, position: number, bytes: Buffer): Buffer {
  const counter = Buffer.alloc(blockBytes)
  counter.writeUInt32BE(Math.floor(position / blockBytes), blockBytes - 4)
  const cipher = createCipheriv('aes-256-ctr', key, counter)
  cipher.update(Buffer.alloc(position % blockBytes))
  return cipher.update(bytes)
}
