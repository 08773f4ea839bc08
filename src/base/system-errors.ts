/**
 * Node takes the `code` of a system error from libuv, which has no name for some, such as EDQUOT and ESTALE. Their code
 * is "Unknown system error -122" or "UNKNOWN", and only `errno` identifies them.
 */
import { constants } from 'node:os'

const unnamedCode = /^unknown/i

/** Gives a system error that libuv has left unnamed its usual `code`, also in its message. Returns `error`. */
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
