/** docs/reference/memory.md, generated from the memory budget. */
import assert from 'node:assert/strict'
import {
  type BufferShareName,
  type MemoryShare,
  memoryBudget,
  shareLabel,
} from '../../src/config/memory-budget.ts'
import { entryLimitsOf } from '../../src/config/request-entries.ts'
import { settingsOf } from '../support/settings.ts'

const MiB = 2 ** 20

function table(
  shares: Readonly<Record<string, MemoryShare>>,
  bytesOf: (name: string, share: MemoryShare) => number,
): string {
  const rows = Object.entries(shares).map(([name, share]) => {
    const { fraction, holds, whenFull, setting, isCache } = share
    const use = `\`${shareLabel(name)}\`${isCache ? ' (cache)' : ''}`
    const size = `1/${Math.round(1 / fraction)} | ${Math.round(bytesOf(name, share) / MiB)}`
    return `| ${use} | ${holds} | ${size} | ${whenFull} | ${setting === undefined ? '' : `\`${setting}\``} |`
  })
  return `| use | holds | share | MiB | when it is full | setting |\n|---|---|---:|---:|---|---|\n${rows.join('\n')}`
}

export function memoryPage(): string {
  const settings = settingsOf({})
  const bufferShare = (name: string) => settings.bufferShare(name as BufferShareName, 1024 * MiB)
  const heapShare = ({ fraction }: MemoryShare) => fraction * 512 * MiB
  const bufferBytes = Object.keys(memoryBudget.process).reduce((sum, name) => sum + bufferShare(name), 0)
  const heapBytes = Object.values(memoryBudget.heap).reduce((sum, share) => sum + heapShare(share), 0)
  const requestBytes =
    heapShare(memoryBudget.heap['decoded requests']) + heapShare(memoryBudget.heap['waiting fetches'])
  const stateBytes = heapBytes - requestBytes
  assert(heapBytes < 472 * MiB, 'the shares leave 40 MiB of the heap for an idle broker')
  assert(bufferBytes + stateBytes < 944 * MiB, 'the shares leave 80 MiB for an idle broker')
  return `# Memory

<!-- written by \`npm run docs\` from src/config/memory-budget.ts -->

A broker divides its memory into shares. The sizes on this page are for a broker with 1 GiB, of which 512 MiB are heap. A [setting](settings.md) that you
set overrides its share; otherwise the setting's default caps the share. [Performance limits](performance.md#memory) has measurements.

The [metrics](metrics.md) \`lograft_memory_bytes\` and \`lograft_memory_limit_bytes\` have a series for each share. The alert \`LograftMemoryShareFilling\`
fires when \`lograft_memory_fill_ratio\` stays above 0.8 for five minutes. It ignores caches, which are full in normal operation.

## Buffers

These are shares of the memory that the process may use. The last two are empty without tiered storage.

${table(memoryBudget.process, bufferShare)}

## State

These are shares of the JavaScript heap, and their use is estimated. [Operations](../operations.md#memory-limits) has further rules.

${table(memoryBudget.heap, (_, share) => heapShare(share))}

## Groups

About this many groups fit, if each reads three topics of six partitions:

| groups | classic protocol | consumer protocol |
|---|---:|---:|
| running, with one member | 7,000 | 3,800 |
| running, with three members | 3,500 | 2,100 |
| with offsets, running or not | 8,000 | 5,500 |

Each of the four partitions of \`__consumer_offsets\` has a quarter of both shares. [Idle groups](groups.md#how-long-offsets-stay) give way to new ones. For members:

- A subscription that members share counts once, so 400 members on 200 topics take less than 1 MiB.
- One group may fill three quarters of its partition's part, which is about 2,000 such members. Beyond that, only its own new members are rejected.
- One client, known by its address and client id, may fill three quarters with small groups. So the table needs several clients.
- A small group takes less than 1/16 of the part. Such groups may exceed the part by a quarter, except those of an address that has filled three quarters of it.
- A join reserves room for a classic assignment: eight times what the member is charged, which exceeds its metadata by over 5 KB. SyncGroup is never rejected
  within a group's reservation, up to 48 MiB. Larger assignments need a free eighth of their size in the part, and may total six times the part in one group.
- Assignments never keep a group's own members out, and count against others only up to the limit for one group.

The metadata of one group's offsets may fill half of its partition's part, which is 4 KB for about 680 partitions. Beyond that, only its own commits of more metadata are rejected.

## The sum

The buffers add up to ${Math.round(bufferBytes / MiB)} MiB and the state to ${Math.round(stateBytes / MiB)} MiB. Groups and transactions that are in use may
[exceed their shares by half](../operations.md#memory-limits). The rest is for requests in the heap (${Math.round(requestBytes / MiB)} MiB), Node, garbage, connections, replication and the HTTP port.
A container also counts the kernel's socket buffers, so allow for them with thousands of slow clients.

## Wide requests

A request may have ${entryLimitsOf(settingsOf({ heapBytesMax: 512 * MiB }), 0).request.toLocaleString('en')} *entries*. Each element of a list is an entry, and so are 400 bytes of text; records do not count. The limit follows the heap
up to a million, and is at least twelve times the partitions of the cluster. A larger request closes its connection, and the broker logs \`request.refused\`.

A request waits if it would take more than a quarter of what is free in \`decoded_requests\`, unless that share is nearly empty. So narrow requests pass wide ones.

A fetch that would take more than a quarter of what is free in \`waiting_fetches\` is not woken by new records. If it finds none, it gets an empty response
after half a second, or up to five seconds if very many partitions wait like this, but within its own maximum wait. A Fetch in a session counts only the partitions that it lists, and a ShareFetch all of its session.

Requests that list or describe groups, transactions or producers, or fetch all offsets of a group, can have wide responses. The broker builds two at a time for each API.

## Slow clients

| when | the broker |
|---|---|
| unread responses take a quarter of their share | sends records in pieces that follow each client's speed, down to 16 KiB. A slow consumer gets fewer partitions in each response |
| responses take half of their share | moves unread bytes to the spool. This mainly concerns share groups, compacted topics and tiered records |
| responses fill their share | lets a fetch of such records wait, and responds without them after five seconds |
| responses exceed their share by a quarter | closes a connection instead of queuing a response of more than 64 KiB that has no records, and logs \`request.refused\` |
| incomplete requests take half of their share | moves those older than a second to the spool as they arrive; from three quarters, all of them |
| requests fill their share | stops reading from connections whose last or current request has 16 KiB or more |

The *spool* is the directory \`spool\` in the data directory, and \`lograft_spool_bytes\` is its size. It takes at most 8 GiB, and at most half of the
free space beyond twice \`lograft.disk.free.bytes.min\`. If it cannot grow, the broker logs \`spool.unavailable\`, and large requests and fetches may wait for slow clients.

Responses can exceed their share by a quarter, and by one piece for each connection. Requests can exceed theirs by half, by one request, and by one read of each socket.
`
}
