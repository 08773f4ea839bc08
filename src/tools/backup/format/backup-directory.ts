/**
 * The files of a backup directory:
 *
 *     catalog.json            the cluster, and which backups are complete; replacing it commits a backup
 *     manifests/N.json        the objects that backup N consists of
 *     objects/ab/abcdef...    chunks of logs and images of state, named by their SHA-256 and shared between backups
 *     checkpoint.json         what an unfinished backup has copied
 *     lock                    held by `backup create`
 *
 * A file is durable before another one refers to it, and is removed only when none does.
 */
import type { Static, TSchema } from 'typebox'
import { sizeOf } from '../../../base/bytes.ts'
import { syncParents } from '../../../io/directories.ts'
import { dirname } from '../../../io/paths.ts'
import { makePrivate } from '../../../io/private-directory.ts'
import type { Disk } from '../../../io/world.ts'
import { FilePool } from '../../../log/files/file-pool.ts'
import { temporarySuffix } from '../../../log/files/names.ts'
import { readWholeFile, replaceWholeFile } from '../../../log/files/whole-file.ts'
import {
  type BackupCheckpoint,
  type BackupManifest,
  type BackupObject,
  type Catalog,
  catalogSchema,
  checkpointSchema,
  decodeDocument,
  encodeDocument,
  encodeManifest,
  manifestSchema,
  sha256Of,
} from './documents.ts'
import { BackupDamaged, BackupFailed } from './errors.ts'

const catalogName = 'catalog.json'
const checkpointName = 'checkpoint.json'
const manifestName = (number: number): string => `manifests/${number}.json`
const objectName = (sha256: string): string => `objects/${sha256.slice(0, 2)}/${sha256}`

/** The names in a directory that count as content. */
export function entriesExcept(disk: Disk, path: string, ignored: readonly string[]): string[] {
  return disk.list(path).filter((name) => name !== 'lock' && !ignored.includes(name))
}

export class BackupDirectory {
  readonly path: string
  readonly #disk: Disk
  readonly #files: { readonly disk: Disk; readonly files: FilePool }
  /** The object writes in progress, by checksum. Equal objects share one, as they have the same temporary file. */
  readonly #writes = new Map<string, Promise<void>>()
  /** The directories known to be durable, relative to `path`. Others may exist without having been synced. */
  readonly #durableDirectories = new Set(['.'])

  constructor(disk: Disk, path: string) {
    this.path = path
    this.#disk = disk
    this.#files = { disk, files: new FilePool({ disk, openMax: 64 }) }
  }

  /** Creates the directory if necessary. @throws BackupFailed when it is in use, or holds other files; Faulted */
  async lock(): Promise<{ release(): void }> {
    const { path } = this
    this.#disk.mkdir(path)
    await syncParents(this.#disk, path)
    const [other] = this.#has(catalogName)
      ? []
      : entriesExcept(this.#disk, path, [catalogName + temporarySuffix])
    if (other !== undefined)
      throw new BackupFailed(`${path} holds '${other}' and no ${catalogName}: choose an empty directory`)
    const lock = this.#disk.lock(`${path}/lock`)
    if (lock === null)
      throw new BackupFailed(`another backup is being written to ${path}: wait for it to end`)
    makePrivate(this.#disk, path, (name) => [catalogName, 'manifests', 'objects'].includes(name))
    return lock
  }

  /** null for a new directory. @throws BackupDamaged, as do all reads */
  catalog(): Catalog | null {
    return this.#has(catalogName) ? this.#read(catalogName, catalogSchema) : null
  }

  /** @throws BackupFailed when there is none */
  completeBackups(): number[] {
    const { path } = this
    if (this.#disk.stat(path)?.isFolder !== true) throw new BackupFailed(`${path} is not a directory`)
    const backups = this.catalog()?.backups
    if (backups === undefined) throw new BackupFailed(`${path} holds no backup: it has no ${catalogName}`)
    if (backups.length === 0)
      throw new BackupFailed(`the first backup in ${path} is incomplete: run \`lograft backup create\` again`)
    return backups
  }

  hasManifest(number: number): boolean {
    return this.#has(manifestName(number))
  }

  manifest(number: number): BackupManifest {
    const manifest = this.#read(manifestName(number), manifestSchema)
    if (manifest.number === number) return manifest
    throw new BackupDamaged(`${this.path}/${manifestName(number)} describes backup ${manifest.number}`)
  }

  checkpoint(): BackupCheckpoint | null {
    return this.#has(checkpointName) ? this.#read(checkpointName, checkpointSchema) : null
  }

  /** Whether the object's file exists with the right size. Its checksum is not verified. */
  hasObject({ sha256, bytes }: BackupObject): boolean {
    return this.#disk.stat(`${this.path}/${objectName(sha256)}`)?.size === bytes
  }

  async readObject({ sha256, bytes }: BackupObject): Promise<Buffer> {
    const path = `${this.path}/${objectName(sha256)}`
    const size = this.#disk.stat(path)?.size
    if (size === undefined) throw new BackupDamaged(`${path} is missing`)
    if (size !== bytes)
      throw new BackupDamaged(`${path} is damaged: it has ${size} bytes instead of ${bytes}`)
    const content = Buffer.allocUnsafe(bytes)
    const file = this.#disk.open(path, 'read')
    const read = await file.readAsync(content, 0).finally(() => file.close())
    if (sha256Of([content.subarray(0, read)]) === sha256) return content
    throw new BackupDamaged(`${path} is damaged: its checksum does not match`)
  }

  /** Stores an object, and resolves when it is durable. @throws Faulted, as do all writes */
  async writeObject(parts: readonly Buffer[]): Promise<BackupObject> {
    const sha256 = sha256Of(parts)
    const write =
      this.#writes.get(sha256) ??
      this.#write(objectName(sha256), parts).finally(() => this.#writes.delete(sha256))
    this.#writes.set(sha256, write)
    await write
    return { sha256, bytes: sizeOf(parts) }
  }

  writeCatalog(catalog: Catalog): Promise<void> {
    return this.#write(catalogName, [encodeDocument(catalog)])
  }

  writeManifest(manifest: BackupManifest): Promise<void> {
    return this.#write(manifestName(manifest.number), [encodeManifest(manifest)])
  }

  writeCheckpoint(checkpoint: BackupCheckpoint): Promise<void> {
    return this.#write(checkpointName, [encodeDocument(checkpoint)])
  }

  async removeCheckpoint(): Promise<void> {
    this.#disk.remove(`${this.path}/${checkpointName}`)
    await this.#disk.syncFolder(this.path)
  }

  removeManifestsExcept(kept: readonly number[]): void {
    const names = new Set(kept.map(manifestName))
    for (const name of this.#list('manifests', /^\d+\.json(\.tmp)?$/))
      if (!names.has(name)) this.#disk.remove(`${this.path}/${name}`)
  }

  /** @param kept the checksums of the objects to keep */
  removeObjectsExcept(kept: ReadonlySet<string>): void {
    for (const directory of this.#list('objects', /^[0-9a-f]{2}$/)) {
      for (const name of this.#list(directory, /^[0-9a-f]{64}(\.tmp)?$/))
        if (!kept.has(name.slice(directory.length + 1))) this.#disk.remove(`${this.path}/${name}`)
    }
  }

  /** Lists the entries that match `pattern`. Files with other names are not a backup's, and must be left alone. */
  #list(directory: string, pattern: RegExp): string[] {
    const names = this.#has(directory) ? this.#disk.list(`${this.path}/${directory}`) : []
    return names.filter((name) => pattern.test(name)).map((name) => `${directory}/${name}`)
  }

  #has(name: string): boolean {
    return this.#disk.stat(`${this.path}/${name}`) !== null
  }

  #read<S extends TSchema>(name: string, schema: S): Static<S> {
    const path = `${this.path}/${name}`
    if (!this.#has(name)) throw new BackupDamaged(`${path} is missing`)
    return decodeDocument(schema, readWholeFile(this.#files, path), path)
  }

  async #createDirectory(name: string): Promise<void> {
    if (this.#durableDirectories.has(name)) return
    await this.#createDirectory(dirname(name))
    const path = `${this.path}/${name}`
    this.#disk.mkdir(path)
    await this.#disk.syncFolder(dirname(path))
    this.#durableDirectories.add(name)
  }

  async #write(name: string, parts: readonly Buffer[]): Promise<void> {
    const path = `${this.path}/${name}`
    const directory = dirname(path)
    await this.#createDirectory(dirname(name))
    try {
      await replaceWholeFile(this.#files, path, parts)
    } catch (error) {
      // Remove the partial file, which on a full disk frees space for the checkpoint.
      this.#disk.remove(path + temporarySuffix)
      throw error
    }
    await this.#disk.syncFolder(directory)
  }
}
