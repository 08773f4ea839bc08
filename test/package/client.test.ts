// @needs node smoke kafka
// @slow installs the packed tarballs, and starts Apache Kafka, compilers, bundlers and jest
// @release
/** The package lograft-client, alone and together with lograft. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { toolsDirectory } from '../install/cache.ts'
import { kafkaJars } from '../support/java.ts'
import { startApacheKafka } from '../support/kafka.ts'
import { bootstrap } from '../support/process-cluster.ts'
import { type Files, Installation, programs, skip } from './installed.ts'

const options = { skip, timeout: 900_000 }
t.setTimeout(2 * options.timeout)
const installation = new Installation()
t.teardown(() => installation.remove())
const tarball = await installation.packClient()
const lograft = await bootstrap(t)

const tools = join(toolsDirectory, 'node/node_modules')
const install = `npm install --silent --prefer-offline --no-audit --engine-strict '${tarball}'`
const tsc = `tsc --strict --exactOptionalPropertyTypes --module nodenext --target es2022 --types node --typeRoots '${tools}/@types'`
const service = programs('client-service.mts')['client-service.mts'] ?? ''
const allRecords = '{"none":500,"gzip":500,"snappy":500,"lz4":500,"zstd":500}'

t.test('alone in an empty project', options, async (t) => {
  const project = installation.newDirectory()
  const run = (command: string, files: Files = {}) => installation.runIn(project, command, files)
  const sources = { 'service.mts': service, 'service.cts': service }
  t.strictSame(await run(`${install}; ${tsc} service.mts service.cts; ls node_modules`, sources), {
    code: 0,
    output: 'lograft-client\n',
  })

  await t.test('it takes at most 8 MB, and has no native code or script', async (t) => {
    const directory = join(project, 'node_modules/lograft-client')
    const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    const bytes = files.reduce((sum, file) => sum + statSync(join(directory, file)).blocks * 512, 0)
    t.ok(bytes <= 8e6, `${bytes} bytes`)
    t.notMatch(files.join('\n'), /\.(node|gyp)$/m)
    t.equal((await run(`node -p "require('lograft-client/package.json').scripts"`)).output, 'undefined\n')
  })

  for (const broker of ['lograft', 'Apache Kafka']) {
    const skip = broker !== 'lograft' && kafkaJars.skip
    await t.test(`strict TypeScript produces and consumes every codec on ${broker}`, { skip }, async (t) => {
      const settings = { 'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 1 }
      const address = broker === 'lograft' ? lograft : await startApacheKafka(t, 'PLAINTEXT', settings)
      const commands = ['service.mjs', 'service.cjs', '--no-experimental-require-module service.cjs']
      for (const [n, command] of commands.entries()) {
        const expected = { code: 0, output: `${allRecords} threads: true\n` }
        t.strictSame(await run(`node ${command} ${address} ${n}`), expected, command)
      }
    })
  }

  await t.test('a missing schema library is named in the error', async (t) => {
    for (const [path, library] of Object.entries({
      avro: 'avsc',
      protobuf: 'protobufjs',
      'json-schema': 'ajv',
    })) {
      for (const load of ['-e "import', '-e "require', '--no-experimental-require-module -e "require']) {
        const output = new RegExp(`Cannot find (package|module) '${library}'`)
        t.match(await run(`node ${load}('lograft-client/${path}')"`), { code: 1, output })
      }
    }
  })

  await t.test('a module exports an Avro serde with declarations, beside an old ajv', async (t) => {
    const schema = `import { SchemaRegistry } from 'lograft-client'
      import { avro } from 'lograft-client/avro'
      const registry = new SchemaRegistry({ url: 'http://127.0.0.1:8081' })
      export const order = avro(registry, { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }] })`
    const commands = `npm install --silent --no-audit ajv@6.12.6 avsc@5; ${install}; ${tsc} --declaration schema.mts`
    const result = await installation.runIn(installation.newDirectory(), commands, { 'schema.mts': schema })
    t.strictSame(result, { code: 0, output: '' })
  })

  await t.test('publint and attw have no complaint', async (t) => {
    const { code, output } = await run(
      `publint run --strict '${tarball}'; attw --no-definitely-typed '${tarball}'`,
    )
    t.equal(code, 0, output)
  })
})

t.test('together with lograft', options, async (t) => {
  await installation.install('locked')
  const run = (command: string, files: Files) => installation.run(`${install}; ${command}`, files)

  await t.test('types, errors, serdes and consumers of one package work in the other', async (t) => {
    const result = await run(`${tsc} both-clients.mts; node both-clients.mjs`, programs('both-clients.mts'))
    t.strictSame(result, { code: 0, output: '' })
  })

  const copyOrders = `
    const client = new Client({ bootstrap: 'kafka:9092' })
    const producer = client.producer()
    client
      .consumer({ topics: ['orders'], groupId: 'service', from: 'beginning' })
      .run(({ value }) => producer.send({ topic: 'copies', value }))`
  for (const runner of ['node', 'jest -i --testTimeout 200000 --testRegex']) {
    await t.test(`simulate runs it under ${runner.split(' ')[0]}`, async (t) => {
      const result = await run(`${runner} simulated-client.cjs`, {
        ...programs('simulated-client.cjs'),
        'service.mjs': `import { Client } from 'lograft-client'${copyOrders}`,
        'service.cjs': `const { Client } = require('lograft-client')${copyOrders}`,
      })
      t.match(result, { code: 0, output: /pass 2|2 passed/ })
    })
  }

  const webpack = `
    const config = { mode: 'production', target: 'node', entry: './service.mjs', optimization: { minimize: false } }
    require('${tools}/webpack')(config, (error, stats) => {
      if (error || stats.hasErrors() || stats.hasWarnings()) throw error ?? new Error(stats.toString('errors-warnings'))
    })`
  const bundlers = {
    webpack: 'node webpack.cjs',
    esbuild:
      'esbuild service.mjs --bundle --platform=node --minify --log-level=warning --outfile=dist/main.js',
  }
  for (const name of ['lograft-client', 'lograft/client']) {
    for (const [bundler, command] of Object.entries(bundlers)) {
      await t.test(`${bundler} bundles ${name} with every codec, and without a warning`, async (t) => {
        const elsewhere = installation.newDirectory()
        const script = `
          esbuild service.mts --log-level=warning --outfile=service.mjs
          ${command}
          mv dist '${elsewhere}'
          rm -r node_modules
          node '${elsewhere}/dist/main.js' ${lograft} ${bundler}-${name.replace('/', '-full-')}`
        const files = { 'service.mts': service.replace('lograft-client', name), 'webpack.cjs': webpack }
        t.match(await run(script, files), { code: 0, output: new RegExp(`^${allRecords} threads: \\w+\n$`) })
      })
    }
  }
})
