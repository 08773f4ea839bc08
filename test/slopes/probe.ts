/** The process in which slopes are measured. It prints one line of JSON for each operation. */

import type { Edit } from '../sim/bugs/bug.ts'
import { registerEdits } from '../sim/bugs/loader.ts'
import type { Plan } from './measure.ts'

const [plan, directory, edits]: [Plan, string, Edit[]] = JSON.parse(process.argv[2] ?? '')
if (edits.length > 0) registerEdits(edits)
const { measure } = await import('./measure.ts')
for await (const result of measure(plan, directory))
  await new Promise((resolve) => process.stdout.write(`${JSON.stringify(result)}\n`, resolve))
process.exit(0)
