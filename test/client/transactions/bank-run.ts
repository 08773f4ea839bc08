import { argumentsOf } from '../../support/arguments.ts'
import { runBank } from './bank.ts'

const usage = `
Transfers money in transactions, while the processes that do so and the brokers are killed.

    node test/client/transactions/bank-run.ts --kills 100

The last line is the verdict.
`

const { kills } = argumentsOf(usage, { kills: { type: 'string', default: '100' } })
const { errors, ...report } = await runBank(Number(kills), (line) => console.log(line))
for (const error of errors) console.log(error)
console.log(`${errors.length === 0 ? 'ok' : 'FAILED'} ${JSON.stringify(report)}`)
process.exitCode = errors.length === 0 ? 0 : 1
