import t from 'tap'
import { BucketTable } from '../../../src/server/quotas/bucket-table.ts'

for (const [idLength, count, sizeMax] of [
  [10, 100_000, 40_000],
  [32_000, 1000, 140],
] as const) {
  t.test(
    `${count} ids of ${idLength} characters take bounded memory, and evict no bucket in use`,
    async (t) => {
      const table = new BucketTable()
      const used = table.bucket('used')
      let largest = 0
      for (let id = 0; id < count; id++) {
        table.bucket(String(id).padEnd(idLength, 'x'))
        if (id % 50 === 0) table.bucket('used')
        largest = Math.max(largest, table.size)
      }
      t.ok(largest <= sizeMax, `${largest} buckets`)
      t.equal(table.bucket('used'), used)
    },
  )
}
