import { usedBytesOf } from './used-bytes.ts'
import type { Disk, File, RemoveOptions, SmallWrite } from './world.ts'

/** Passes every call on. A subclass overrides those that it changes. */
export class ForwardingDisk implements Disk {
  readonly #disk: Disk

  constructor(disk: Disk) {
    this.#disk = disk
  }

  get hasWaitLimit(): boolean {
    return this.#disk.hasWaitLimit === true
  }
  overwrite(writes: readonly SmallWrite[]): boolean {
    return this.#disk.overwrite?.(writes) === true
  }
  open(path: string, mode: 'read' | 'write' | 'create'): File {
    return this.#disk.open(path, mode)
  }
  mkdir(path: string): void {
    this.#disk.mkdir(path)
  }
  denyOthers(path: string): boolean {
    return this.#disk.denyOthers?.(path) === true
  }
  list(path: string): string[] {
    return this.#disk.list(path)
  }
  stat(path: string): ReturnType<Disk['stat']> {
    return this.#disk.stat(path)
  }
  rename(from: string, to: string): void {
    this.#disk.rename(from, to)
  }
  remove(path: string, options?: RemoveOptions): void {
    this.#disk.remove(path, options)
  }
  removeFolder(path: string): Promise<void> {
    return this.#disk.removeFolder(path)
  }
  allocateAligned(bytes: number): Buffer | undefined {
    return this.#disk.allocateAligned?.(bytes)
  }
  readDirect(path: string, into: Buffer, position: number): Promise<number | null> {
    return this.#disk.readDirect?.(path, into, position) ?? Promise.resolve(null)
  }
  syncFolder(path: string): Promise<void> {
    return this.#disk.syncFolder(path)
  }
  freeBytes(path: string): number {
    return this.#disk.freeBytes(path)
  }
  usedBytes(path: string): number {
    return usedBytesOf(this.#disk, path)
  }

  totalBytes(path: string): number {
    return this.#disk.totalBytes(path)
  }
  lock(path: string): ReturnType<Disk['lock']> {
    return this.#disk.lock(path)
  }
}
