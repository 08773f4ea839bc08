// The same scenario for every test runner. It lasts longer in virtual time than the runners' own timeouts.
const assert = require('node:assert/strict')
const crypto = require('node:crypto')
const { writeFileSync } = require('node:fs')
const { createServer } = require('node:http')
const { createGzip } = require('node:zlib')
const { setTimeout: delay } = require('node:timers/promises')
const { SchemaRegistry } = require('lograft/client')

async function scenario({ start }) {
  let ticks = 0
  await start('ticker', () => void setInterval(() => ticks++, 1000))
  const id = await new SchemaRegistry({ url: 'http://registry:8081' }).register('names-value', '"string"')
  createServer((request, response) =>
    request.pipe(createGzip()).pipe(response.setHeader('content-encoding', 'gzip')),
  ).listen(443, 'echo.example')
  const body = Buffer.from(await crypto.subtle.digest('SHA-256', crypto.randomBytes(8))).toString('hex')
  assert.equal(await (await fetch('https://echo.example', { method: 'POST', body })).text(), body)
  console.log('logging is no real work')
  const startNs = process.hrtime.bigint()
  await delay(70_000)
  await new Promise((resolve) => setImmediate(() => process.nextTick(resolve)))
  return [
    id,
    ticks,
    Math.round(Number(process.hrtime.bigint() - startNs) / 1e9),
    new Date().getFullYear(),
  ].join()
}

async function programScenario({ cluster, start }) {
  writeFileSync(
    'client.mjs',
    "import { Client } from 'lograft/client'\nexport default new Client({ bootstrap: process.env.BROKER })",
  )
  writeFileSync(
    'program.ts',
    `import client from './client.mjs'
    await new Promise<void>((resolve) => setTimeout(resolve, 60_000))
    await client.producer().send({ topic: 'years', value: String(new Date().getFullYear()) })`,
  )
  await (await start('program', 'program.ts', { env: { BROKER: 'kafka:9092' } })).restart()
  return (await cluster.records('years', { encoding: 'utf8' })).map(({ value }) => value).join()
}

module.exports = async ({ simulate }) => {
  const options = { nodes: 1, faults: [{ kind: 'crash', atMs: 5500, instance: 'ticker' }] }
  const first = await simulate(options, scenario)
  assert.equal(first.value, '1,5,70,2023')
  assert.equal((await simulate(options, scenario)).traceHash, first.traceHash)
  const quiet = { nodes: 1, faults: [], http: false, topics: ['years'] }
  assert.equal((await simulate(quiet, programScenario)).value, '2023,2023')
  await assert.rejects(
    simulate({ nodes: 1 }, () => void Promise.reject(new Error('forgotten'))),
    /unhandled rejection: forgotten/,
  )
}
