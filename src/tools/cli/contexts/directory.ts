/** The directory of contexts: NAME.properties for each, and the name of the current one in `current`. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { messageOf } from '../../../base/errors.ts'
import type { Environment } from '../../../config/properties.ts'
import { decodeText } from '../../../io/text-encoding.ts'
import { CommandError, UsageError } from '../errors.ts'

const namePattern = /^\w[\w.-]{0,63}$/
const extension = '.properties'

export class ContextDirectory {
  /** Null for a user without a home directory, who has no contexts. */
  readonly #path: string | null

  constructor({ XDG_CONFIG_HOME, APPDATA, HOME = '' }: Environment = process.env) {
    const base = [XDG_CONFIG_HOME, APPDATA, join(HOME, '.config')].find((path = '') => isAbsolute(path))
    this.#path = base === undefined ? null : join(base, 'lograft', 'contexts')
  }

  names(): string[] {
    if (this.#path === null || !existsSync(this.#path)) return []
    return accessing(() => readdirSync(this.#file('.')))
      .flatMap((file) => (file.endsWith(extension) ? [file.slice(0, -extension.length)] : []))
      .filter((name) => namePattern.test(name))
      .sort()
  }

  current(): string | null {
    if (this.#path === null || !existsSync(this.#file('current'))) return null
    return accessing(() => decodeText(readFileSync(this.#file('current')))).trim() || null
  }

  use(name: string | null): void {
    this.#replace(this.#file('current'), `${name ?? ''}\n`)
  }

  has(name: string): boolean {
    return existsSync(this.#fileOf(name))
  }

  /**
   * @param chosenBy where the name is from, for the message
   * @throws UsageError unless the context exists
   */
  pathOf(name: string, chosenBy?: string): string {
    if (this.has(name)) return this.#fileOf(name)
    const source = chosenBy === 'LOGRAFT_CONTEXT' ? ` (${chosenBy})` : ''
    throw new UsageError(`context ${name}${source} does not exist: lograft context list shows all`)
  }

  write(name: string, text: string): void {
    this.#replace(this.#fileOf(name), text)
  }

  delete(name: string): void {
    const path = this.pathOf(name)
    accessing(() => unlinkSync(path))
    if (this.current() === name) this.use(null)
  }

  #fileOf(name: string): string {
    if (namePattern.test(name)) return this.#file(name + extension)
    throw new UsageError(
      `'${name}' cannot name a context: use up to 64 letters, digits and _, and after the first also . and -`,
    )
  }

  #file(name: string): string {
    if (this.#path === null) throw new CommandError('contexts need a directory: set HOME or XDG_CONFIG_HOME')
    return join(this.#path, name)
  }

  /** Unlike `replaceWholeFile`, this keeps the file private from its creation, and allows concurrent commands. */
  #replace(path: string, text: string): void {
    const temporary = `${path}.${process.pid}.tmp`
    accessing(() => {
      mkdirSync(this.#file('.'), { recursive: true, mode: 0o700 })
      try {
        writeFileSync(temporary, text, { mode: 0o600, flag: 'wx', flush: true })
        renameSync(temporary, path)
      } finally {
        rmSync(temporary, { force: true })
      }
    })
  }
}

function accessing<Result>(access: () => Result): Result {
  try {
    return access()
  } catch (error) {
    throw new CommandError(`the contexts are not accessible: ${messageOf(error)}`)
  }
}
