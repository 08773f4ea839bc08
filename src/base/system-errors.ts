/**
 * Names the system errors that libuv does not know, such as EDQUOT or ESTALE. Node gives them the `code` "Unknown
 * system error -122" or "UNKNOWN", so only `errno` identifies the error.
 */
import { constants } from 'node:os'

const unnamedCode = /^unknown/i

/** Replaces an "unknown" error code by the name of the errno, in `code` and in the message. Returns `error`. */
export function withErrnoName<Thrown>(error: Thrown): Thrown {
  const system = error as Partial<NodeJS.ErrnoException> | null | undefined
  if (typeof system?.code !== 'string' || !unnamedCode.test(system.code)) return error
  const { code, errno = 0, message = '' } = system
  const [name] = Object.entries(constants.errno).find(([, number]) => number === -errno) ?? []
  if (name === undefined) return error
  system.code = name
  system.message = message.replace(code, name)
  return error
}
