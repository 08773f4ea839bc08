/** Reads the files that settings name, as editors save them. No error quotes their content. */
import { messageOf, Refused } from '../base/errors.ts'
import { decodeLossy, decodeText, InvalidText } from './text-encoding.ts'
import type { Disk } from './world.ts'

/** Enough for a bundle of all public certificate authorities. */
const fileBytesMax = 1024 * 1024

/** The secret that the brokers of a cluster share. */
export interface PeerSecret {
  readonly key: Buffer
  /** See lograft.peer.secret.mode; 'require' by default. */
  readonly mode?: 'allow' | 'prefer' | 'require'
}

/**
 * Returns a token or password: one line of text, without the blanks around it.
 * @param setting the name of the setting that names the file
 * @throws Refused INVALID_CONFIG when the file cannot be read or holds anything else
 */
export function readSecret(disk: Disk, path: string, setting: string): string {
  const text = readTextFile(disk, path, setting)
  const problem = secretProblem(text)
  if (problem !== null) throw invalid(setting, `${path} ${problem}`)
  return text
}

/** Checks that `text` is one typable line. Returns null, or the problem as a phrase that follows the file's name. */
export function secretProblem(text: string): string | null {
  const lines = text.split('\n').length
  if (lines > 1) return `has ${lines} lines: it must hold the secret and nothing else`
  const invisible = /(?!\t)[\p{Cc}\p{Cf}]/u.exec(text)?.[0].codePointAt(0)
  if (invisible === undefined) return null
  const name = `U+${invisible.toString(16).toUpperCase().padStart(4, '0')}`
  return `contains the invisible character ${name}: remove it, and save the file as UTF-8`
}

/** Reads the brokers' shared secret, which may have several lines or be random bytes. @throws as `readTextFile` */
export function readPeerSecret(disk: Disk, path: string, setting: string): PeerSecret {
  return { key: Buffer.from(trimmed(decodeLossy(readFileBytes(disk, path, setting)), path, setting)) }
}

/**
 * Returns the text with LF line endings, and without blanks around it or at the ends of its lines.
 * @throws Refused INVALID_CONFIG when the file cannot be read, is not text or is empty
 */
export function readTextFile(disk: Disk, path: string, setting: string): string {
  return trimmed(decodeFile(disk, path, setting), path, setting)
}

/** Like `readTextFile`, but accepts any bytes, because the comments between PEM blocks come in all encodings. */
export function readPemFile(disk: Disk, path: string, setting: string): string {
  return trimmed(decodeLossy(readFileBytes(disk, path, setting)), path, setting)
}

/** @throws Refused INVALID_CONFIG when the file cannot be read or is not text */
export function decodeFile(disk: Disk, path: string, setting: string): string {
  try {
    return decodeText(readFileBytes(disk, path, setting))
  } catch (error) {
    throw error instanceof InvalidText ? invalid(setting, `${path}: ${error.message}`) : error
  }
}

/** @throws Refused INVALID_CONFIG when the file cannot be read */
export function readFileBytes(disk: Disk, path: string, setting: string): Buffer {
  try {
    const { size = 0, isFolder = false } = disk.stat(path) ?? {}
    // Docker creates a directory when the file that it should mount is missing.
    if (isFolder) throw new Error(`${path} is a directory, not a file`)
    if (size > fileBytesMax) throw new Error(`${path} is larger than ${fileBytesMax} bytes`)
    const file = disk.open(path, 'read')
    try {
      const bytes = Buffer.alloc(size)
      return bytes.subarray(0, file.read(bytes, 0))
    } finally {
      file.close()
    }
  } catch (error) {
    // Do not quote the error if the path looks like a pasted key, because the error would reveal it.
    const isContent = /-----BEGIN |\n|^[A-Za-z\d+/=\s]{256,}$/.test(path)
    throw invalid(
      setting,
      isContent ? 'it must name a file, but seems to hold the content of one' : messageOf(error),
    )
  }
}

function trimmed(content: string, path: string, setting: string): string {
  const lines = content.split(/\r\n?|\n/)
  const text = lines
    .map((line) => line.trimEnd())
    .join('\n')
    .trim()
  if (text === '') throw invalid(setting, `${path} is empty`)
  return text
}

const invalid = (setting: string, problem: string) =>
  new Refused('INVALID_CONFIG', `setting '${setting}': ${problem}`)
