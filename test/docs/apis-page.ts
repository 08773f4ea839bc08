/** docs/reference/apis.md, generated from the table of handlers. */
import { apiHandlers } from '../../src/handlers/table.ts'
import { compatibilityTable } from './compatibility-table.ts'

export function apisPage(): string {
  const served = apiHandlers.map(({ api }) => api).sort((a, b) => a.key - b.key)
  return `# Kafka APIs

<!-- written by \`npm run docs\` from src/handlers and test/docs/required-acls.ts; a test compares them -->

The APIs that a broker serves, and the [ACLs](../security.md#authorization) that they need. "Flexible from" is the first version with
tagged fields. Keys from 30000 are lograft's own.

${compatibilityTable(served)}`
}
