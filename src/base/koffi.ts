/**
 * koffi calls the functions of C libraries. lograft depends on its binary package for each platform, and not on the
 * package koffi, which only re-exports them: that one has an install script, and pnpm fails until the user has ruled on it.
 */
import { arch, platform } from 'node:os'
import { loadNative } from './native.ts'

export interface Koffi {
  /** null stands for the running program, which has glibc or musl loaded. */
  load(library: string | null): { func(prototype: string): unknown }
  alloc(type: string, count: number): unknown
  address(pointer: unknown): bigint
  errno(): number
}

/** Returns null where no binary is installed. */
export function loadKoffi(): Koffi | null {
  return loadNative<Koffi>(`@koromix/koffi-${platform()}-${arch()}`, ({ load, alloc, address, errno }) =>
    [load, alloc, address, errno].every((member) => typeof member === 'function'),
  )
}
