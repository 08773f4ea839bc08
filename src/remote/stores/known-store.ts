/** The file in a data directory that names the object store with which the broker has last worked. */
import { Faulted } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { readCheckedFile, replaceWholeFile } from '../../log/files/whole-file.ts'

type Files = Parameters<typeof readCheckedFile>[0]

export class KnownStore {
  readonly #files: Files
  readonly #path: string
  readonly #address: Buffer
  #isConfigured: boolean

  /** @throws Faulted */
  constructor(files: Files, dataDir: string, settings: Settings) {
    this.#files = files
    this.#path = `${dataDir}/object-store`
    this.#address = Buffer.from(
      `${settings.get('lograft.remote.url')}\n${settings.get('lograft.remote.endpoint')}\n`,
    )
    this.#isConfigured = readCheckedFile(files, this.#path).equals(this.#address)
  }

  /** Whether the settings name that store. */
  get isConfigured(): boolean {
    return this.#isConfigured
  }

  /** Records that the configured store has worked. */
  async remember(): Promise<void> {
    if (this.#isConfigured) return
    try {
      await replaceWholeFile(this.#files, this.#path, [this.#address])
      this.#isConfigured = true
    } catch (error) {
      // A full disk must not stop the broker, and the next call tries again.
      if (!(error instanceof Faulted)) throw error
    }
  }
}
