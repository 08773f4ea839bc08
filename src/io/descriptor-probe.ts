/** Tests whether two threads share their file descriptors. Those of Node and Bun do, and those of Deno do not. */
import { fstatSync, openSync } from 'node:fs'
import { devNull } from 'node:os'

export interface DescriptorProbe {
  readonly fd: number
  readonly fileId: string
}

/** Opens the null device, which no hung disk can block. The caller closes the descriptor. */
export function openProbe(): DescriptorProbe {
  const fd = openSync(devNull, 'r')
  return { fd, fileId: fileIdOf(fd) }
}

/** Returns whether the probe's file descriptor, which another thread has opened, refers to the same file in this thread. */
export function isShared({ fd, fileId }: DescriptorProbe): boolean {
  try {
    return fileIdOf(fd) === fileId
  } catch {
    return false
  }
}

function fileIdOf(fd: number): string {
  const { dev, ino } = fstatSync(fd)
  return `${dev}:${ino}`
}
