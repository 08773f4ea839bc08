/**
 * Constants that tests and the simulation vary, so that they reach a limit within seconds. No operator
 * has a reason to change them, so they have no name in a configuration; they travel with the settings because
 * those reach every part of a broker. FoundationDB calls such values knobs. Sizes in bytes, times in ms.
 */
export const defaultKnobs = {
  /** Shorter reads from sockets and files get a buffer of their own instead of one from the pool. */
  pooledBytesMin: 4096,
  /** The smallest ring, whatever `lograft.tail.bytes.max` says. It takes writes of an eighth of its size. */
  ringBytesMin: 1_048_576,
  /** How many logs are synced at the same time. Node has four threads for that. */
  syncsInFlightMax: 4,
  /** Smaller writes to a segment run on the event loop, because the trip to a thread costs several times as much. */
  threadPoolWriteBytesMin: 8192,
  /** The size of one file of the write-ahead log, and so what a checkpoint syncs. It grows with the number of logs. */
  walFileBytes: 67_108_864,
  /** Larger writes bypass the write-ahead log; with 0 all do. */
  walRecordBytesMax: 131_072,
  /** About how many bytes a log grows between two saves of its producer states. The save is part of a sync. */
  recoveryPointBytes: 67_108_864,
  /** The pause between two passes of the checkpointer. Linux writes dirty pages back after the same time. */
  checkpointIntervalMs: 30_000,
  /**
   * Caps the disk reserve: the space that a broker sets aside so that it keeps working on a full disk. 0 disables it.
   */
  reserveBytesMax: Number.POSITIVE_INFINITY,
  /** The memory for records that were downloaded from the object store. */
  remoteCacheBytes: 134_217_728,
  /** What one partition may hold uncommitted before producers have to wait. */
  uncommittedBytesMax: 67_108_864,
  /** Batches that decompress to more than this are validated off the event loop. gzip takes about 1 ms for it. */
  inlineValidationBytesMax: 262_144,
  /** A replicated machine writes an image after this many changes. */
  imageChangesMax: 10_000,
  /** A broker claims no higher feature level than this, and so acts as the previous release. The minimum is `baseLevel`. */
  featureLevelMax: Number.POSITIVE_INFINITY,

  /** Pipelined requests in progress of one connection. */
  connectionRequestsMax: 64,
  /** How long requests are read and started in one turn of the event loop. */
  turnMsMax: 5,
  /** Requests that one connection may start in one turn of the event loop. */
  connectionTurnRequestsMax: 16,
  /** What is read from one connection in one turn of the event loop, and in one read. */
  connectionTurnBytesMax: 1_048_576,
  /** Responses that may wait for one slow client before its requests wait too. */
  connectionOutboundBytesMax: 8_388_608,
  /** What a fetch reads before it responds. Further records are read while the response is sent. */
  fetchImmediateBytes: 1_048_576,
  /** A partition with fewer bytes to fetch is read before the response all the same. */
  fetchDeferredBytesMin: 16_384,
  /** The longest wait of a fetch that has found no records at all, whatever it asks for. */
  emptyFetchWaitMsMax: Number.POSITIVE_INFINITY,
  /** Fetches that continue in one turn of the event loop after the records they waited for have come. */
  fetchesWokenMax: 64,

  /** Makes the broker assume a smaller heap than the process has (heap-shares.ts). */
  heapBytesMax: Number.POSITIVE_INFINITY,

  /** The most batches in one uploaded object, in bytes. A larger batch gets an object of its own. */
  remoteObjectBytesMax: 67_108_864,
  /** How many entries of a manifest one index object replaces. At least 2. */
  remoteIndexEntries: 64,
  /** A new leader deletes no object for two intervals of the uploads and this margin. */
  remoteNoticeMarginMs: 2000,

  /** How often a replica looks at its timers: elections, heartbeats, housekeeping. */
  tickMs: 50,
  /** 1: a restarted replica votes at once, because all brokers start together and none can be leading. */
  votesAtStart: 0,
  /** The approximate size of one append to a follower, and of one piece of an image. */
  appendBytesMax: 1_048_576,
  /** Appends sent to one follower of one partition and not yet on its disk. */
  appendsInFlightMax: 64,

  /** The longest time over which a stopping broker with active clients spreads its transfers; 0 does not pace a stop. */
  stopSpreadMs: 3000,

  /** How long a connection to another broker may take until both sides have identified themselves. */
  peerConnectTimeoutMs: 3000,
  /** Silence after which a connection between brokers is closed; the same on all brokers. */
  peerIdleTimeoutMs: 3000,
  /** The first and the longest pause before a broker connects to another one again. */
  peerBackoffMs: 50,
  peerBackoffMaxMs: 1000,
}

export type Knobs = { readonly [K in keyof typeof defaultKnobs]: number }
