import type { InstallRequest } from '../../src/raft/message.ts'
import type { Ready } from '../../src/raft/ready.ts'

export function receivedChunks({ notices }: Ready<unknown>): InstallRequest[] {
  return notices.flatMap((notice) => (notice.type === 'chunkReceived' ? [notice.request] : []))
}
