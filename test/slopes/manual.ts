/** Runs the examples of the manual as a service would: again and again, with one client that stays open. */
import { EventEmitter } from 'node:events'
import { transformSync } from 'esbuild'
import { Client } from '../../client/client.ts'
import { blocksOf } from '../client/pages.ts'
import { deletedTopics, type Operation, type Stage } from './operations.ts'

type Example = (newClient: () => Client, console: { log(): void }, process?: EventEmitter) => Promise<void>

const silent = { log() {} }

/** Turns a program into a function. Its imports of lograft refer to the modules that the tests use. */
async function compile(code: string, { http }: Stage): Promise<Example> {
  const urlOf = (name: string): string => {
    if (name === 'lograft') return import.meta.resolve('../../src/testkit/embedded/embedded.ts')
    return import.meta.resolve(name.replace(/^lograft\/((?:.*\/)?(.*))/, '../../$1/$2.ts'))
  }
  const imports = [...code.matchAll(/^(import .* from) '(.*)'$/gm)].map(
    ([, start, name = '']) => `${start} ${JSON.stringify(urlOf(name))}`,
  )
  const body = code
    .replaceAll(/^import .*$/gm, '')
    .replace("new Client({ bootstrap: '127.0.0.1:9092' })", 'newClient()')
    .replace(/^await client.close\(\)$/m, '')
    .replace(/http:\/\/[\w.]+:8081/, http)
  if (/:(9092|8081)\b/.test(body)) throw new Error(`an example would connect to a default port:\n${code}`)
  const source = `${imports.join('\n')}\nexport default async (newClient, console, process) => {\n${body}\n}`
  return (
    await import(
      `data:text/javascript,${encodeURIComponent(transformSync(source, { loader: 'ts', target: 'node26' }).code)}`
    )
  ).default
}

/** @param created the topics that the examples expect not to exist, or to be empty */
function examples(blocks: readonly string[], created: readonly string[]): Operation {
  return {
    steps: 4,
    retains: deletedTopics(created.length),
    async prepare(stage) {
      const compiled = await Promise.all(blocks.map((code) => compile(code, stage)))
      return async () => {
        for (const example of compiled) await example(() => stage.client, silent)
        if (created.length > 0) await stage.admin.deleteTopics(created)
      }
    },
  }
}

/** trace.mjs keeps all spans of its process on purpose, and msk.mjs needs AWS. Fewer orders save time. */
const clientGuide = [
  ...blocksOf('client.md', 'js'),
  ...blocksOf('client.md', 'ts'),
  ...blocksOf('http.md', 'js'),
]
  .filter((code) => !/^\/\/ (trace|msk)\.mjs/.test(code))
  .map((code) => code.replace('length: 1000', 'length: 10'))

/** Stands in for `node:test`, which keeps the result of every test. */
const inlineTest = `async function test(_, body) {
  let after
  await body({ after: (hook) => (after = hook) })
  await after()
}`
const kitExample = blocksOf('testing.md', 'js')
  .slice(0, 1)
  .map((code) => code.replace(/^.*'node:test'$/m, inlineTest).replace(/^test\(/m, 'await test('))

export const manual: Record<string, Operation> = {
  'client.md': examples(clientGuide, ['invoices']),
  'registry.md': examples(blocksOf('registry.md', 'js'), []),
  'state.md': {
    // A table stays open until its client closes, or until it is closed itself.
    ...examples(
      [...blocksOf('state.md', 'ts', 'Tables'), ...blocksOf('state.md', 'js', 'Tables')].map((code) =>
        code.replace(/^const (?=\w+ = await client)/m, 'await using '),
      ),
      ['stock', 'prices', 'balances'],
    ),
    retains: deletedTopics(5),
    steps: 2,
  },
  'testing.md': { ...examples(kitExample, []), steps: 1 },
  'README.md': examples(blocksOf('../README.md', 'js'), []),
  'queues.md': {
    steps: 4,
    deadLetterTopic: 'dlq.mails',
    async prepare(stage) {
      const example = await compile(blocksOf('queues.md', 'js').join(), stage)
      return () => {
        // This worker runs until a signal closes its client.
        const signals = new EventEmitter()
        return example(() => new Client(stage.clientOptions), { log: () => signals.emit('SIGTERM') }, signals)
      }
    },
  },
}
