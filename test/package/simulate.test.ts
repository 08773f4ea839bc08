// @needs smoke node
// @slow installs both packed packages, starts other test runners, and simulates a NestJS service with 200 seeds
// @release

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { toolsDirectory } from '../install/cache.ts'
import { root } from '../runner/tiers.ts'
import { built } from '../support/build.ts'
import { type Files, Installation, skip } from './installed.ts'
import { application, fix, simulationTest, tests } from './nest-billing.ts'

const timeout = 2_400_000
t.setTimeout(timeout)
const installation = new Installation()
t.teardown(() => installation.remove())
if (!skip) await installation.install()

const tools = join(toolsDirectory, 'node/node_modules')

/** Compiles the project and runs a file of it. NestJS is copied, because it loads the kafkajs that is next to it. */
function run(file: string, files: Files, kafkajs: 'drop-in' | 'original' = 'drop-in') {
  const installDropIn = [
    `npm install --silent --no-audit "kafkajs@file:$(npm pack --silent '${built('kafkajs')}')"`,
    `cp -R '${tools}/@nestjs' node_modules`,
    `for name in $(ls '${tools}'); do [ -e node_modules/$name ] || ln -s '${tools}'/$name node_modules; done`,
  ]
  const command = [
    ...(kafkajs === 'drop-in' ? installDropIn : []),
    'tsc',
    `KAFKAJS_LOG_LEVEL=nothing node ${file}`,
  ]
  return installation.run(command.join('\n'), { ...application, ...tests, ...files })
}

const seeds = (seed: number, count: number): Files =>
  simulationTest(`await simulate({ seed: ${seed}, seeds: ${count}, topics }, scenario)`)

t.test('the service passes its ordinary test', { skip }, async (t) => {
  t.match(await run('ordinary.test.js', {}), { code: 0, output: /pass 1/ })
})

t.test(
  'simulate finds its bug, and prints at most three faults that replay it in a new process',
  { skip },
  async (t) => {
    const found = await run('simulation.test.js', seeds(1, 20))
    t.match(found, { code: 3, output: /Seed \d+ failed .*: the charged orders are / })
    t.notMatch(found.output, 'A second run')
    const printed =
      /^Shrunk to [1-3] faults?: (.*)\n.*Trace: (\w+)\n\n(await simulate[\s\S]*?scenario\))/m.exec(
        found.output,
      )
    const [, reason = '', trace = '', call = ''] = printed ?? []
    if (!t.ok(printed, 'it prints a scenario', found)) return

    const { code, output } = await run('simulation.test.js', simulationTest(call))
    t.equal(code, 3)
    t.match(output, `of virtual time: ${reason}\n`)
    t.match(output, `Trace: ${trace}`)
  },
)

t.test('after the fix, 200 seeds pass', { skip }, async (t) => {
  const fixed = { 'billing.controller.ts': application['billing.controller.ts']?.replace(...fix) ?? '' }
  // Each command has a time limit.
  for (const first of [1, 51, 101, 151]) {
    const result = await run('simulation.test.js', { ...fixed, ...seeds(first, 50) })
    t.match(result, { code: 0, output: 'seeds passed: 50' })
  }
})

t.test('with the original kafkajs, the failure says what to install', { skip }, async (t) => {
  const result = await run('simulation.test.js', seeds(1, 1), 'original')
  t.match(result, { code: 3, output: 'lograft-kafkajs in docs/kafkajs.md' })
})

t.test('web frameworks, HTTP clients and id generators work and replay', { skip }, async (t) => {
  const links = ['axios', 'express', 'nanoid', 'supertest', 'ulid', 'uuid'].map(
    (name) => `'${tools}/${name}'`,
  )
  const command = `mkdir node_modules; ln -s ${links.join(' ')} '${join(root, 'node_modules/fastify')}' node_modules; node a.test.mjs`
  const program = readFileSync(join(root, 'test/package/programs/simulated-libraries.mjs'), 'utf8')
  t.match(await installation.run(command, { 'a.test.mjs': program }), { code: 0, output: /pass 5/ })
})

const ordinaryCode = {
  'ordinary-code.cjs': readFileSync(join(root, 'test/package/programs/ordinary-code.cjs'), 'utf8'),
}
const esm = (runner: string, options = ''): string => `
import { test } from '${runner}'
import * as testing from 'lograft/testing'
import check from './ordinary-code.cjs'
test('ordinary code', ${options}() => check(testing))`
const runners: Readonly<Record<string, Files>> = {
  'node --test': { 'a.test.mjs': esm('node:test', '{ timeout: 200_000 }, ') },
  'vitest run': { 'a.test.mjs': esm('vitest', '{ timeout: 200_000 }, ') },
  'jest -i': {
    'a.test.js': `jest.useFakeTimers()
test('ordinary code', () => require('./ordinary-code.cjs')(require('lograft/testing')), 200_000)`,
  },
  // As tsx does, this moves the loading of modules to a thread.
  'node --import ./register.mjs a.test.mjs': {
    'register.mjs': "import { register } from 'node:module'\nregister('data:text/javascript,')",
    'a.test.mjs': esm('node:test'),
  },
}
for (const [command, files] of Object.entries(runners)) {
  t.test(`timers, HTTP, hashing, crashes and logging work under ${command}`, { skip }, async (t) => {
    t.match(await installation.run(command, { ...ordinaryCode, ...files }), {
      code: 0,
      output: /pass 1|1 passed/,
    })
  })
}
