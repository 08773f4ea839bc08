import type { FuzzTarget } from './fuzz-case.ts'

/** Loaded on demand, so that a planted bug is in place before the code under test is. */
export const targets = {
  requests: async () => (await import('./targets/requests.ts')).fuzzRequests,
  sasl: async () => (await import('./targets/sasl.ts')).fuzzSasl,
  settings: async () => (await import('./targets/settings.ts')).fuzzSettings,
  'peer-frames': async () => (await import('./targets/peer-frames.ts')).fuzzPeerFrames,
  'log-files': async () => (await import('./targets/log-files.ts')).fuzzLogFiles,
} as const satisfies Record<string, () => Promise<FuzzTarget>>

export type TargetName = keyof typeof targets
