/** The backups that a directory already holds: what the next one builds on, and which are removed. */
import { BackupDamaged, BackupFailed } from '../errors.ts'
import type { BackupFolder } from '../format/backup-folder.ts'
import {
  type BackupCheckpoint,
  type Catalog,
  type Manifest,
  objectsOf,
  type PartitionCopy,
} from '../format/documents.ts'
import type { BackupProgress } from '../progress.ts'

const defaultKeep = 7

export class History {
  readonly #folder: BackupFolder
  readonly #progress: Pick<BackupProgress, 'warn'>
  #catalog: Catalog
  readonly #reported = new Set<string>()

  /** The directory is locked. @throws BackupFailed when it belongs to another cluster, or its catalog is damaged */
  constructor(
    folder: BackupFolder,
    progress: Pick<BackupProgress, 'warn'>,
    clusterId: string,
    keep?: number,
  ) {
    const found = folder.catalog() ?? { clusterId, keep: defaultKeep, backups: [] }
    if (found.clusterId !== clusterId) {
      throw new BackupFailed(
        `${folder.path} holds backups of cluster ${found.clusterId}, and the brokers belong to cluster ${clusterId}: ` +
          'check --bootstrap, or choose another directory. A restored cluster is a new cluster',
      )
    }
    this.#folder = folder
    this.#progress = progress
    this.#catalog = { ...found, keep: keep ?? found.keep }
  }

  get nextNumber(): number {
    return (this.#catalog.backups.at(-1) ?? 0) + 1
  }

  /**
   * The copies of the interrupted run, or else of the newest backup, without those that lack a file. A full backup
   * builds only on an interrupted full one.
   */
  newestCopies(isFull: boolean): PartitionCopy[] {
    const checkpoint = this.#checkpoint()
    if (isFull && checkpoint?.isFull !== true) return []
    const newest = this.#catalog.backups.at(-1)
    const copies = (checkpoint ?? (newest === undefined ? null : this.#manifest(newest)))?.partitions ?? []
    const whole = copies.filter(({ chunks }) => chunks.every((chunk) => this.#folder.hasObject(chunk)))
    if (whole.length < copies.length) {
      this.#progress.warn(
        `files of ${copies.length - whole.length} partitions are missing or truncated in ${this.#folder.path}, so ` +
          'these are copied again. Check the earlier backups with `lograft backup verify --all`',
      )
    }
    return whole
  }

  /** Commits a backup, whose objects must be durable already. @throws Faulted */
  async add(manifest: Manifest): Promise<void> {
    await this.#folder.writeManifest(manifest)
    await this.#store([...this.#catalog.backups, manifest.number])
    await this.#folder.removeCheckpoint()
    this.#removeUnused()
  }

  /** Frees the space of surplus backups, and of what an interrupted run has not recorded. @throws Faulted */
  async prune(): Promise<void> {
    // On a full disk the catalog may fit only afterwards.
    this.#removeUnused()
    await this.#store(this.#catalog.backups)
    this.#removeUnused()
  }

  async #store(backups: readonly number[]): Promise<void> {
    this.#catalog = { ...this.#catalog, backups: backups.slice(-this.#catalog.keep) }
    await this.#folder.writeCatalog(this.#catalog)
  }

  #removeUnused(): void {
    const { backups } = this.#catalog
    this.#folder.removeManifestsExcept(backups)
    const used = new Set(
      this.#checkpoint()?.partitions.flatMap(({ chunks }) => chunks.map(({ sha256 }) => sha256)),
    )
    for (const number of backups) {
      const manifest = this.#manifest(number)
      // Nothing is removed while a manifest is damaged, because an operator may still find an intact copy of it.
      if (manifest === null) return
      for (const { sha256 } of objectsOf(manifest)) used.add(sha256)
    }
    this.#folder.removeObjectsExcept(used)
  }

  #manifest(number: number): Manifest | null {
    return this.#unlessDamaged(() => this.#folder.manifest(number), `backup ${number} cannot be restored`)
  }

  #checkpoint(): BackupCheckpoint | null {
    return this.#unlessDamaged(() => this.#folder.checkpoint(), 'the interrupted backup starts over')
  }

  #unlessDamaged<T>(read: () => T, consequence: string): T | null {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof BackupDamaged)) throw error
      if (!this.#reported.has(consequence)) this.#progress.warn(`${error.message}, so ${consequence}`)
      this.#reported.add(consequence)
      return null
    }
  }
}
