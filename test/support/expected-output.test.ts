import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { root } from '../runner/tiers.ts'
import { expectedOutput } from './expected-output.ts'

const recording = { LOGRAFT_RECORD: '1' }

t.test('only LOGRAFT_RECORD=1 replaces the expected output', async (t) => {
  const file = pathToFileURL(join(t.testdir({ 'out.txt': 'old' }), 'out.txt'))
  t.equal(expectedOutput(file, 'new', {}), 'old')
  t.equal(expectedOutput(file, 'new', recording), 'new')
  t.equal(expectedOutput(file, 'newer', {}), 'new')
})

t.test('a fixture cannot be recorded', async (t) => {
  const file = pathToFileURL(join(root, 'test/fixtures/no-such-release/data'))
  t.throws(() => expectedOutput(file, 'new', recording), /never recorded/)
})
