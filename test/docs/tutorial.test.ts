// @slow runs three brokers and a dozen commands as processes
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { runVariables } from '../../src/tools/cli/contexts/cluster-choice.ts'
import { freePortsAt } from '../support/ports.ts'
import { quote, runPage } from './page-shell.ts'

const root = new URL('../../', import.meta.url)
const page = readFileSync(new URL('docs/tutorial.md', root), 'utf8')

/** Links the checkout as `npm install DIRECTORY` does. test/package tests real installs. */
const install = [
  'mkdir -p node_modules/.bin',
  `ln -s ${quote(fileURLToPath(root))} node_modules/lograft`,
  'ln -s ../lograft/build/bundle/cli/lograft.js node_modules/.bin/lograft',
].join(' && ')

t.test('the commands of the tutorial print what the page shows', async (t) => {
  const base = 1000 * (await freePortsAt([81, 82, 83, 92, 93, 94]))
  const variables = Object.entries(runVariables(`127.0.0.1:${base + 92}`, '', {}))
  const exports = variables.map(([name, value]) => `${name}=${quote(value)}`).join(' ')
  const local = page
    .replace('lograft dev --nodes', 'lograft dev --port 9092 --http-port 8081 --nodes')
    .replace(/\b(?:80(?=8[123])|90(?=9[234]))(\d\d)\b/g, (_, port) => String(base + Number(port)))
    .replace(/npm install .*lograft.*/, () => `${install} && export no_proxy='*' ${exports}`)
  t.equal(await runPage(t, local, {}, 60_000), page.match(/^\$ /gm)?.length)
})
