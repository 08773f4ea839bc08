/**
 * There are three kinds of errors:
 *
 * | kind    | cause                         | reaction                                            |
 * |---------|-------------------------------|-----------------------------------------------------|
 * | Refused | the request, or its moment    | an error code of Kafka's table, on the wire         |
 * | Faulted | disk, socket, bytes           | the partition goes offline or the connection closes |
 * | assert  | a bug of lograft              | stop; see assert.ts                                 |
 */
import type { ErrorName } from './error-codes.ts'
import { withErrnoName } from './system-errors.ts'

const messageLengthMax = 4000

/** A message may quote a name of any length, and has to fit into a string of the protocol. */
export function boundedMessage(message: string): string {
  const half = messageLengthMax / 2
  return message.length > messageLengthMax ? `${message.slice(0, half)}...${message.slice(-half)}` : message
}

/** A request that is rejected with an error code. `detail` is a sentence for the person who reads it. */
export class Refused extends Error {
  override name = 'Refused'
  readonly code: ErrorName
  readonly detail: string

  constructor(code: ErrorName, detail = '') {
    const bounded = boundedMessage(detail)
    super(bounded === '' ? code : `${code}: ${bounded}`)
    this.code = code
    this.detail = bounded
  }
}

export type FaultSource = 'disk' | 'net' | 'bytes' | 'version'

/**
 * The disk, the network or received bytes are at fault. `operation` names what was tried and on what; `cause`
 * is the system's error.
 */
export class Faulted extends Error {
  override name = 'Faulted'
  readonly source: FaultSource
  readonly operation: string

  constructor(source: FaultSource, operation: string, options?: { cause?: unknown }) {
    super(`${source}: ${operation}${isError(options?.cause) ? `: ${options.cause.message}` : ''}`, options)
    this.source = source
    this.operation = operation
  }

  /** The message for an operator, to whom the prefix `bytes:` means nothing. */
  get description(): string {
    return this.message.replace(/^bytes: /, '')
  }
}

/**
 * The disk is full, or the process has no descriptor left. Nothing is broken: the operation may be repeated,
 * and succeeds when the resource is available again. A failed sync is never one of these (R-15).
 */
export class OutOfResources extends Faulted {
  override name = 'OutOfResources'

  /** Whether the file system has refused space, rather than the process lacking a descriptor. */
  get isDiskFull(): boolean {
    const { cause } = this
    return isError(cause) && 'code' in cause && (cause.code === 'ENOSPC' || cause.code === 'EDQUOT')
  }
}

/** A file or directory is in use, usually by another program on Windows. Like any shortage, that passes. */
export class FileHeld extends OutOfResources {
  override name = 'FileHeld'
  constructor(operation: string, cause: unknown) {
    super('disk', `${operation} (in use, perhaps by a virus scanner or sync tool, or access is denied)`, {
      cause,
    })
  }
}

/** The disk has missed a deadline (io/deadline-disk.ts). A write that fails in this way may still reach its file. */
export class DiskHung extends OutOfResources {
  override name = 'DiskHung'
  constructor(operation: string) {
    super('disk', `${operation}: the disk does not respond`)
  }
}

/** A disk reports a sector that it cannot read as EIO. So do Btrfs and ZFS for a block that fails their checksum. */
export function isBadSector(error: unknown): error is Faulted {
  return error instanceof Faulted && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EIO'
}

export function isDiskFull(error: unknown): boolean {
  return error instanceof OutOfResources && error.isDiskFull
}

/**
 * Intact data in a format that only a newer release knows. This is never damage: nothing may be repaired,
 * quarantined or removed because of it.
 */
export class UpgradeRequired extends Faulted {
  override name = 'UpgradeRequired'
  readonly subject: string

  /** @param subject for example 'a journal entry of kind 9' */
  constructor(subject: string) {
    super('version', `${subject} was written by a newer release of lograft: upgrade this broker`)
    this.subject = subject
  }
}

const shortageCodes = new Set<unknown>(['ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE'])

/** The error for an operation of the disk that failed with `cause`, and that may have been anything but a sync. */
export function diskFault(operation: string, cause: unknown): Faulted {
  if (cause instanceof DiskHung) return new DiskHung(operation)
  withErrnoName(cause)
  const isShortage = isError(cause) && 'code' in cause && shortageCodes.has(cause.code)
  return new (isShortage ? OutOfResources : Faulted)('disk', operation, { cause })
}

/**
 * `instanceof` misses the errors of Node's own modules in jest's sandbox. `Error.isError` misses those of libraries that
 * only inherit from `Error.prototype`.
 */
export function isError(thrown: unknown): thrown is Error {
  return thrown instanceof Error || Error.isError(thrown)
}

export function asError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(String(thrown))
}

/** The message of anything that was thrown, which need not be an Error. */
export function messageOf(thrown: unknown): string {
  return isError(thrown) ? thrown.message : String(thrown)
}
