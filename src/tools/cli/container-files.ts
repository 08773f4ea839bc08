import { existsSync, readFileSync } from 'node:fs'
import { decodeText } from '../../io/text-encoding.ts'

/** The files that a compose file mounts at the paths where Kafka's images look for them. */
export class ContainerFiles {
  readonly #root: string

  /** @param root the directory that stands for `/` */
  constructor(root = '') {
    this.#root = root
  }

  exists(path: string): boolean {
    return existsSync(this.#root + path)
  }

  /** @throws InvalidText; the error of node:fs */
  read(path: string): string {
    return decodeText(readFileSync(this.#root + path))
  }

  /** @source proc_pid_mountinfo(5): the fifth field is the mount point */
  isMountPoint(path: string): boolean {
    const table = '/proc/self/mountinfo'
    if (!this.exists(path) || !this.exists(table)) return false
    return readFileSync(this.#root + table, 'utf8')
      .split('\n')
      .some((line) => line.split(' ')[4] === path)
  }
}
