/** For paths that a user gives, which on Windows have backslashes and a drive. Node's functions know the system. */
export { basename, dirname } from 'node:path'
