export type Imports = Readonly<Record<string, Readonly<Record<string, unknown>>>>

/**
 * The part of the global WebAssembly that is used here. Its types belong to the DOM library, which the broker
 * does not load.
 */
interface WebAssemblyGlobal {
  readonly Module: new (code: Uint8Array) => object
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
  readonly Instance: new (module: object, imports: Imports) => { readonly exports: unknown }
}

const pageBytes = 65_536

const webAssembly = () => (globalThis as unknown as { readonly WebAssembly: WebAssemblyGlobal }).WebAssembly

/**
 * Compiles and instantiates a module synchronously. `Exports` declares what the caller uses of it. @throws
 * where Node cannot run it
 */
export function instantiate<Exports>(code: Uint8Array, imports: Imports = {}): { readonly exports: Exports } {
  const { Module, Instance } = webAssembly()
  return new Instance(new Module(code), imports) as { readonly exports: Exports }
}

/**
 * Allocates a buffer that begins at a page of the system, for which Node has no API. A resizable ArrayBuffer does too,
 * but V8 gives each slice of one a hidden class of its own. @throws where Node cannot run WebAssembly
 */
export function alignedBuffer(bytes: number): Buffer {
  const pages = Math.ceil(bytes / pageBytes)
  return Buffer.from(new (webAssembly().Memory)({ initial: pages, maximum: pages }).buffer, 0, bytes)
}
