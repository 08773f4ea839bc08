/** Runs the warehouse as a process that reads commands and prints outcomes, as lines of JSON. */
import { createInterface } from 'node:readline'
import { openWarehouse } from './warehouse.ts'

const execute = await openWarehouse(process.argv[2] ?? '', 'warehouse')
for await (const line of createInterface({ input: process.stdin }))
  console.log(JSON.stringify(await execute(JSON.parse(line))))
process.exit()
