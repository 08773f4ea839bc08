/** The counters that show that the runs of `--jobs` combine what they are meant to. */

const circumstances = [
  'in a mixed batch',
  'in a compressed batch',
  'in a compacted batch',
  'in a transaction',
  'in the object store',
  'in a re-created topic',
  'across a failover',
  'across a move',
  'across a clock jump back',
  'across a clock jump forward',
  'across a restore from a backup',
  'across a restore from snapshots',
] as const

export type Circumstance = (typeof circumstances)[number]

export const jobCounters: readonly string[] = [
  ...circumstances.flatMap((one) => [`delayed job ${one}`, `retry ${one}`]),
  'delayed job aborted',
  'dead letter of a rejected job',
  'dead letter at the delivery limit',
  'dead letter of a job in the object store',
  'dead letter after a failed write',
  'dead letter resumed by the next leader',
  'dead letter resumed after a restore',
  'dead letter of a crashing job',
  'job run like java',
  'job run like librdkafka',
  'even backlog drained',
  'skewed backlog drained',
  'job refused by a full queue',
  'finished job deleted from a declared queue',
  'lease claimed',
  'job leased after an upgrade',
  'worker replaced gracefully',
]
