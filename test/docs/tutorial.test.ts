// @integration runs three brokers and a dozen commands as processes
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { freePortsAt } from '../support/ports.ts'
import { quote, runPage } from './page-shell.ts'

const root = new URL('../../../', import.meta.url)
const page = readFileSync(new URL('docs/tutorial.md', root), 'utf8')

/** Links the checkout as `npm install DIRECTORY` does, without its `prepare` script. test/package tests real installs. */
const install = [
  'mkdir -p node_modules/.bin',
  `ln -s ${quote(fileURLToPath(root))} node_modules/lograft`,
  'ln -s ../lograft/build/bundle/cli/lograft.js node_modules/.bin/lograft',
].join(' && ')

t.test('the commands of the tutorial print what the page shows', async (t) => {
  // The page's ports are 9N81, 9N92 and 9N93 for broker N.
  const thousands = await freePortsAt([1, 2, 3].flatMap((n) => [81, 92, 93].map((port) => n * 100 + port)))
  const local = page
    .replace(/\b9(?=(\d|\$\{1\})(81|92|93)\b)/g, String(thousands))
    .replace('npm install /path/to/lograft', () => `${install} && export no_proxy='*'`)
  t.equal(await runPage(t, local, {}, 60_000), page.match(/^\$ /gm)?.length)
})
