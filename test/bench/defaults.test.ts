import t from 'tap'
import { type ContestantName, type Observed, rowsOf } from '../../bench/defaults/metrics.ts'
import { parseCounts } from '../../bench/defaults/syscalls.ts'

const report = { seconds: 2, records: 1000, bytes: 1e6, requests: 10, p50: 1, p99: 2 }

function observed(name: ContestantName, megabytes: number[], syncs?: number): Observed {
  const turns = megabytes.map((amount) => ({
    ...report,
    bytes: amount * 1e6,
    cpuSeconds: 1,
    peakMegabytes: amount,
  }))
  return { name, turns, counted: syncs === undefined ? [] : [{ ...report, syncs, writes: 20, syscalls: 50 }] }
}

t.test('a row has the median of the turns and the ratio to the peer', async (t) => {
  const rows = rowsOf('throughput', [
    observed('lograft', [100, 400, 200], 5),
    observed('peer', [100, 100, 50], 0),
  ])
  const row = (name: string) => rows.find(({ metric }) => metric === name)
  t.hasStrict(row('MB/s'), { lograft: 100, peer: 50, ratio: 2, 'lograft turns': '50 200 100' })
  t.hasStrict(row('CPU s/GB'), { lograft: 5, peer: 10, ratio: 0.5 })
  t.hasStrict(row('peak MB'), { lograft: 400, peer: 100 }, 'memory is the maximum')
  t.hasStrict(row('syncs/request'), { lograft: 0.5, peer: 0, ratio: '' }, 'there is no ratio to zero')
})

t.test('without counts, their rows are left out', async (t) => {
  const metrics = rowsOf('latency', [observed('lograft', [1])]).map(({ metric }) => metric)
  t.strictSame(metrics, ['p50 ms', 'p99 ms', 'CPU µs/record', 'peak MB'])
})

t.test("perf's counts are summed by kind, and a missing count is an error", async (t) => {
  const calls = ['fsync', 'fdatasync', 'msync', 'write', 'writev', 'pwrite64', 'pwritev']
  const lines = calls.map((call, index) => `${2 ** index},,syscalls:sys_enter_${call},1000,100.00,,`)
  const outputWith = (total: string) =>
    [
      ...lines,
      '1000,,iomap:iomap_dio_rw_begin,1000,100.00,,',
      `${total},,raw_syscalls:sys_enter,1000,100.00,,`,
    ].join('\n')
  t.strictSame(parseCounts(outputWith('500')), { syncs: 1007, writes: 120, syscalls: 500 })
  t.throws(() => parseCounts(outputWith('<not counted>')), /perf has not counted raw_syscalls:sys_enter/)
})
