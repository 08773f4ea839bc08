/**
 * Starts a broker on a data directory in which one file is corrupted, such as a segment, an index or a snapshot. The
 * broker must either serve what it can, or refuse with a typed error. The same holds for `lograft log verify` and
 * `lograft log dump`. The broker must never serve a corrupted record, unless the checksum was forged too.
 */

import assert from 'node:assert/strict'
import { Faulted, Refused } from '../../../src/base/errors.ts'
import { DataFolderRefused } from '../../../src/broker/storage/identity.ts'
import { batchesOf, recordsOf, segmentFiles } from '../../../src/log/recovery/dump.ts'
import { verify } from '../../../src/log/recovery/verify.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { TransactionalProducer } from '../../broker/transactions/producer.ts'
import { dataDir, Node } from '../../support/node.ts'
import { assertNoBug, inTime } from '../broker-checks.ts'
import { forgeFile } from '../file-forgery.ts'
import { type FuzzCase, rethrowUnless } from '../fuzz-case.ts'
import { mutateBytes, repeatedly } from '../mutations.ts'
import { fuzzedTopics } from '../values.ts'

/** Contents by path below the data directory. */
type Directory = ReadonlyMap<string, Buffer>

const settings = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'log.cleaner.backoff.ms': 1000,
  'log.cleaner.dedupe.buffer.size': 1 << 20,
  imageChangesMax: 5,
  tickMs: 250,
}
const expandedBytesMax = 1 << 20
const value = 'v'.repeat(30)
let originals: Promise<readonly Directory[]> | undefined

export async function fuzzLogFiles(fuzz: FuzzCase): Promise<void> {
  originals ??= writeOriginals()
  const directory = new Map(fuzz.pick(await originals))
  const kind = fuzz.pick([...new Set([...directory.keys()].map(kindOf)), 'log', 'log'])
  const [path, original] = fuzz.pick([...directory].filter(([other]) => kindOf(other) === kind))
  const isForged = fuzz.chance(0.7)
  const name = path.slice(path.lastIndexOf('/') + 1)
  const changed = isForged
    ? forgeFile(fuzz, name, original)
    : repeatedly(fuzz, original, (bytes) => mutateBytes(fuzz, bytes))
  directory.set(path, changed)
  const at = Math.max(
    0,
    original.findIndex((byte, index) => byte !== changed[index]),
  )
  const excerpt = (bytes: Buffer) => `${bytes.toString('hex', at, at + 12)} of ${bytes.length} bytes`
  fuzz.input = () =>
    `${isForged ? 'forged' : 'damaged'} ${path} at ${at}: ${excerpt(changed)}, was ${excerpt(original)}`
  fuzz.count(`changed ${kind}`)

  const node = nodeWith(directory)
  await runTools(node)
  try {
    await inTime(node, 'the start', node.start())
  } catch (error) {
    rethrowUnless([Faulted, Refused, DataFolderRefused], error)
    fuzz.count('refused')
    assertNoBug(node)
    return
  }
  fuzz.count('started')
  await inTime(node, 'a request', useBroker(node, isForged)).finally(() => assertNoBug(node))
  // Compaction, retention and the scan for damage read the files, too.
  await node.clock.advance(3000)
  await inTime(node, 'the shutdown', node.stop()).catch((error: unknown) => rethrowUnless([Faulted], error))
  assertNoBug(node)
}

const kindOf = (path: string): string => /[^./]+$/.exec(path)?.[0] ?? ''

/** The directory of a broker that was killed, and that of one that stopped. */
async function writeOriginals(): Promise<readonly Directory[]> {
  const node = new Node({ settings })
  await node.start()
  const small = { 'segment.ms': '1000', 'index.interval.bytes': '100', 'retention.ms': '-1' }
  await node.createTopic('events', 1, small)
  await node.createTopic('compacted', 1, {
    ...small,
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '0',
  })
  const producer = new TransactionalProducer(node, 2)
  await producer.findCoordinator()
  await producer.init()
  for (let round = 0; round < 6; round++) {
    await node.inTime(producer.produce('events', [value, value]))
    await node.inTime(producer.commitOffset('g', 'events', round))
    if (round < 5) await node.inTime(producer.end(round % 2 === 0))
    await node.commit('h', 'events', round)
    await produceKeyed(node, round)
    await node.clock.advance(round % 2 === 0 ? 100 : 1500)
  }
  await deleteBefore(node, 'events', 1)
  const killed = readDirectory(node)
  await node.stop()
  return [killed, readDirectory(node)]
}

async function produceKeyed(node: Node, round: number): Promise<void> {
  const builder = new BatchBuilder({ codec: round % 2 === 0 ? 'none' : 'lz4' })
  for (const key of ['same', `key ${round}`])
    builder.append({ timestamp: node.clock.now(), key: Buffer.from(key), value: Buffer.from(value) })
  const topicData = [{ name: 'compacted', partitionData: [{ index: 0, records: [builder.build()] }] }]
  await node.ask(Produce, { acks: -1, timeoutMs: 1000, topicData })
}

async function deleteBefore(node: Node, name: string, offset: number): Promise<void> {
  await node.ask(DeleteRecords, {
    topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }],
    timeoutMs: 1000,
  })
}

function readDirectory(node: Node): Directory {
  return new Map(
    node.files(/^(?!lock$)/).map((path) => {
      const file = node.mount.open(`${dataDir}/${path}`, 'read')
      const bytes = Buffer.alloc(file.size())
      file.read(bytes, 0)
      file.close()
      return [path, bytes]
    }),
  )
}

function nodeWith(directory: Directory): Node {
  const node = new Node({ settings })
  for (const [path, bytes] of directory) {
    node.mount.mkdir(`${dataDir}/${path}`.replace(/\/[^/]+$/, ''))
    const file = node.mount.open(`${dataDir}/${path}`, 'create')
    file.write([bytes], 0)
    file.close()
  }
  return node
}

async function runTools(node: Node): Promise<void> {
  const disk = node.mount
  const dump = async () => {
    for (const segment of segmentFiles(disk, dataDir)) {
      for await (const { buffer, at } of batchesOf(disk, segment)) recordsOf(buffer, at, expandedBytesMax)
    }
  }
  await inTime(node, 'verify', verify({ disk, path: dataDir, expandedBytesMax })).catch((error: unknown) =>
    rethrowUnless([Faulted], error),
  )
  await inTime(node, 'dump', dump()).catch((error: unknown) => rethrowUnless([Refused], error))
}

async function useBroker(node: Node, isForged: boolean): Promise<void> {
  for (const topic of fuzzedTopics) {
    for (const fetchOffset of [1, 5, 9]) {
      const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }]
      const request = {
        maxWaitMs: 0,
        minBytes: 0,
        isolationLevel: fetchOffset === 1 ? 1 : 0,
        topics: [{ topic, partitions }],
      }
      const { responses } = await node.ask(Fetch, request, 12)
      if (!isForged) assertUnchanged(Buffer.concat(responses[0]?.partitions[0]?.records ?? []))
    }
    for (const timestamp of [-1, -2, -3, 1_700_000_001_000]) {
      const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp }] }]
      await node.ask(ListOffsets, { replicaId: -1, isolationLevel: 1, topics })
    }
    await node.ask(DescribeProducers, { topics: [{ name: topic, partitionIndexes: [0] }] })
    await deleteBefore(node, topic, 7)
  }
  await produceKeyed(node, 0)
  await node.committed('g', 'events')
  await node.commit('h', 'events', 7)
  const producer = new TransactionalProducer(node, 2)
  await producer.init()
  await producer.produce('events', [value])
}

function assertUnchanged(records: Buffer): void {
  for (const at of batchPositions(records)) {
    for (const record of recordsOf(records, at, expandedBytesMax)) {
      const isMarker = record.key?.length === 4 && record.value?.length === 6
      assert.ok(isMarker || record.value?.toString() === value, `the record at ${record.offset} has changed`)
    }
  }
}
