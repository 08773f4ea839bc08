// @slow
/** Applications that bundle the client with esbuild. */
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import t from 'tap'
import { temporaryDirectory } from '../security/tls/fixture.ts'
import { bootstrap } from '../support/process-cluster.ts'

const run = promisify(execFile)
const address = await bootstrap(t)
const directory = t.testdir({
  'package.json': '{ "type": "module" }',
  'app.js': `
    import './application.js'
    import { avro } from 'lograft/client/avro'
    console.log(typeof avro)
  `,
  'application.js': `
    import { Client } from 'lograft/client'
    async function main() {
      let threads = 0
      process.on('worker', () => threads++)
      await using client = new Client({ bootstrap: process.argv[2] })
      const topic = process.argv[3]
      const producer = client.producer({ compression: process.argv[4] })
      const values = Array.from({ length: 2_000 }, (_, n) => JSON.stringify({ n, text: 'some text '.repeat(20) }))
      await producer.sendAll(values.map((value) => ({ topic, value, partition: 0 })))
      let equal = 0
      for await (const { value } of client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true })) {
        if (String(value) === values[equal]) equal++
      }
      console.log(equal, threads > 0)
    }
    main()
  `,
})
mkdirSync(join(directory, 'node_modules'))
symlinkSync(process.cwd(), join(directory, 'node_modules', 'lograft'))

async function play(file: string, codec: string): Promise<string> {
  const topic = `bundled-${file.replace(/\W/g, '-')}-${codec}`
  const { stdout, stderr } = await run(process.execPath, [resolve(directory, file), address, topic, codec])
  return `${stdout}${stderr}`
}

const common = {
  absWorkingDir: directory,
  bundle: true,
  platform: 'node',
  logLevel: 'silent',
  target: 'node26',
} as const

t.test('bundled into one file: compresses on the event loop', async (t) => {
  await build({
    ...common,
    entryPoints: ['application.js'],
    format: 'esm',
    outfile: join(directory, 'one/main.js'),
  })
  t.equal(await play('one/main.js', 'gzip'), '2000 false\n')
})

for (const extension of ['js', 'mjs'])
  t.test(
    `bundled as .${extension} by the documented command: loads Avro, and compresses on a thread`,
    async (t) => {
      const [, command] = /`(esbuild app\.js .*?)`/.exec(readFileSync('docs/reference/client.md', 'utf8'))!
      const line = `node_modules/lograft/node_modules/.bin/${command} --target=node26 --out-extension:.js=.${extension} --outdir=${extension}`
      await run('sh', ['-c', line], { cwd: directory })
      t.equal(await play(`${extension}/app.${extension}`, 'gzip'), 'function\n2000 true\n')
    },
  )

t.test('bundled as CommonJS, with packages outside the bundle', async (t) => {
  const outdir = join(directory, 'three')
  const entryPoints = { main: 'application.js', 'compression-thread': 'lograft/client/compression-thread' }
  await build({ ...common, entryPoints, format: 'cjs', outdir })
  writeFileSync(join(outdir, 'package.json'), '{ "type": "commonjs" }')
  symlinkSync(join(process.cwd(), 'node_modules'), join(outdir, 'node_modules'))
  t.equal(await play('three/main.js', 'zstd'), '2000 true\n')
})

t.test('bundled, and run where no package is installed: has zstd', async (t) => {
  const outfile = join(temporaryDirectory(), 'main.mjs')
  await build({ ...common, entryPoints: ['application.js'], format: 'esm', outfile })
  t.equal(await play(outfile, 'zstd'), '2000 false\n')
})
