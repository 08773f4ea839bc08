import { fileURLToPath } from 'node:url'
import t from 'tap'
import { apiHandlers } from '../../src/handlers/table.ts'
import { namesIn } from '../support/checkout-files.ts'

t.test('every API that is defined has one handler', async (t) => {
  const directory = fileURLToPath(new URL('../../src/protocol/apis', import.meta.url))
  const fileOf = (name: string): string => `${name.replace(/(?<!^)[A-Z]/g, '-$&').toLowerCase()}.ts`
  const served = namesIn(directory)
  t.strictSame(apiHandlers.map(({ api }) => fileOf(api.name)).sort(), served.sort())
})
