import type { File } from './world.ts'

/** Passes every call on. A subclass overrides those that it changes. */
export class ForwardingFile implements File {
  readonly path: string
  readonly #file: File

  constructor(file: File) {
    this.path = file.path
    this.#file = file
  }

  write(buffers: readonly Buffer[], position: number): void {
    this.#file.write(buffers, position)
  }
  writeAsync(buffers: readonly Buffer[], position: number): Promise<void> {
    return this.#file.writeAsync(buffers, position)
  }
  read(into: Buffer, position: number): number {
    return this.#file.read(into, position)
  }
  readAsync(into: Buffer, position: number): Promise<number> {
    return this.#file.readAsync(into, position)
  }
  sync(): Promise<void> {
    return this.#file.sync()
  }
  writeThrough(bytes: Buffer, position: number): Promise<boolean> {
    return this.#file.writeThrough?.(bytes, position) ?? Promise.resolve(false)
  }
  truncate(size: number): void {
    this.#file.truncate(size)
  }
  size(): number {
    return this.#file.size()
  }
  close(): void {
    this.#file.close()
  }
}
