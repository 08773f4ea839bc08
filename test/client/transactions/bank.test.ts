// @slow kills real processes for ten seconds
/** Transactions among kills, for some seconds. `node test/client/transactions/bank-run.ts` does it for longer. */
import t from 'tap'
import { runBank } from './bank.ts'

t.test('the total holds while workers and brokers are killed', async (t) => {
  const { errors, ...report } = await runBank(12)
  t.strictSame(errors, [])
  t.ok(report.workerKills > 0 && report.brokerKills > 0 && report.transfers > 0, JSON.stringify(report))
})
