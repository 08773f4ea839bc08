/** Turns the manual and the examples of a release into shell sessions, and says why a block is in none. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { quote } from '../../docs/page-shell.ts'
import { type Example, examplesOf } from '../../package/examples.ts'
import type { Files } from '../../package/installed.ts'
import { type Block, isProgram, type Page } from './manual.ts'

export interface Session {
  readonly title: string
  readonly files: Files
  /** Blocks in the notation of `runPage`. They may call the shell functions of run-manual.ts. */
  readonly script: string
  /** The blocks of the manual that it runs. */
  readonly blocks: readonly Block[]
}

const broker = 'serve lograft start --data-dir first'
const strictCurl = `echo fail > .curlrc; export CURL_HOME=$PWD; ${broker}`
const billingGroup = 'lograft group reset-offsets billing --topic orders --to beginning'

/**
 * The pages whose blocks run from top to bottom, each after the commands that stand for its prose. A page has to be
 * listed, because the commands of others change the machine.
 */
const setups: Readonly<Record<string, string>> = {
  'README.md': broker,
  'docs/backup.md': broker,
  'docs/balancer.md': broker,
  'docs/client.md': broker,
  'docs/command-line.md': broker,
  'docs/compatibility.md': broker,
  'docs/cores.md': '',
  'docs/event-sourcing.md': broker,
  'docs/http.md': `${strictCurl}; lograft topic create orders; ${billingGroup}`,
  'docs/opentelemetry.md': broker,
  'docs/queues.md': broker,
  'docs/reference/dead-letters.md': broker,
  'docs/reference/records.md': `${broker}; echo paid | lograft produce orders`,
  'docs/registry.md': strictCurl,
  'docs/retention.md': `${broker} --set log.retention.check.interval.ms=200 --set log.cleaner.backoff.ms=200`,
  'docs/security.md': '',
  'docs/security/quotas.md': broker,
  'docs/serdes.md': broker,
  'docs/state.md': broker,
  'docs/tables.md': broker,
  'docs/tiered-storage.md': `${broker} --set remote.log.storage.system.enable=true --set lograft.remote.url=file://$PWD/remote --set remote.log.manager.task.interval.ms=200 --set log.retention.check.interval.ms=200`,
  'docs/tutorial.md': '',
}

/** What a block takes for granted in the middle of its page, and the commands that provide it. */
const preparations: readonly (readonly [pattern: RegExp, commands: string])[] = [
  [/orders --partition 0 --from 42/, `seq 50 | lograft produce orders --partition 0; ${billingGroup}`],
  // Released manuals expect a snapshot to delete at once, which takes this step of the changelog.
  [/snapshot save ledger/, 'lograft cluster alter --config lograft.snapshot.undo.ms=0'],
  [
    /PID_OF_BROKER_3/,
    `serve_cluster lograft dev --nodes 3 --restart-delay 1h
PID_OF_BROKER_3=$(sed -n 's/.*"nodeId":3,"pid":\\([0-9]*\\).*/\\1/p' cluster.log)`,
  ],
]

/** The pages whose sections are tests, each with its own files and command. */
const testPages = /^(docs\/(testing|simulate)|examples\/bugs\/)/

/** The page that continues in the session of each of these. */
const sequels: Readonly<Record<string, string>> = { 'docs/queues.md': 'docs/dead-letters.md' }

const obstacles: readonly (readonly [reason: string, pattern: RegExp])[] = [
  ['needs Docker, Kubernetes or systemd', /^(\w+=\w+ )?(docker|kubectl|systemctl) /m],
  ['needs other hosts or a cloud', /kafka\.example\.com|cloud:|aws-|--host broker|@broker|lograft:9092/],
  ['needs other tools', /mirror-maker|^kafka-[a-z]|pytest|^bun |@nestjs|ts-jest/m],
  [
    "needs a checkout, a registry or the reader's own code",
    /^[^#\n]*npm (ci|run|test|start|install (kafkajs|\.\/lograft-client))|^esbuild /m,
  ],
  [
    'needs the object store of a lost cluster',
    /lograft topic restore( \$topic|$)|^snapshot of ledger-0 at offset \.\.\./m,
  ],
  ['is a benchmark', /lograft bench/],
]

export const obstacleOf = (code: string): string | undefined =>
  obstacles.find(([, pattern]) => pattern.test(code))?.[0]

export function sessionsOf(checkout: string, pages: readonly Page[]): Session[] {
  return [
    ...pages.flatMap((page) => (page.path in setups ? [pageSession(page, pages)] : [])),
    ...pages.flatMap((page) => testSessions(checkout, page)),
    ...exampleSessions(checkout),
  ]
}

/** Whether the session takes too much CPU time for CI. */
export const isSlow = ({ title }: Session): boolean => /^(docs\/security\.md|examples\/bugs\/)/.test(title)

export const shell = (commands: string): string => `~~~sh\n${commands}\n~~~\n`
const prints = (command: string, output: string): string => `~~~console\n$ ${command}\n${output}~~~\n`
const fileOf = ({ place }: Block): string => `${place.replace(/\W/g, '-')}.mjs`

/** Returns the file name in a program's first line, if the page itself runs that file. */
function invokedNameOf({ code }: Block, blocks: readonly Block[]): string | undefined {
  const name = /^\/\/ ([\w-]+\.mjs)\n/.exec(code)?.[1]
  const invocation = new RegExp(`^\\$ node ${name}($| && )`, 'm')
  return blocks.some((block) => invocation.test(block.code)) ? name : undefined
}

function pageSession(page: Page, pages: readonly Page[]): Session {
  const sequel = pages.find(({ path }) => path === sequels[page.path])
  const blocks = [...page.blocks, ...(sequel?.blocks ?? [])].filter(
    ({ code }) => obstacleOf(code) === undefined,
  )
  return {
    title: page.path,
    files: Object.fromEntries(
      blocks
        .filter(isProgram)
        .map((block) => [invokedNameOf(block, blocks) ?? fileOf(block), moduleOf(block)]),
    ),
    script:
      shell(setupOf(page)) +
      blocks
        .filter((block) => invokedNameOf(block, blocks) === undefined)
        .map((block) => preparationOf(block) + (isProgram(block) ? programStep(block) : commandStep(block)))
        .join(''),
    blocks,
  }
}

/**
 * Returns the shell commands to run before the examples of a documentation page. If any example runs `lograft dev`, the
 * setup starts three brokers instead of one, because the examples before that command may need three replicas.
 */
function setupOf({ path, blocks }: Page): string {
  const setup = setups[path] ?? ''
  const startsCluster = blocks.some(({ code }) => code.startsWith('lograft dev '))
  return setup === broker && startsCluster ? 'serve_cluster lograft dev --nodes 3' : setup
}

function preparationOf({ code, input }: Block): string {
  const steps = preparations.flatMap(([pattern, commands]) => (pattern.test(code) ? [shell(commands)] : []))
  return steps.join('') + (input === null ? '' : `~~~properties\n${input}~~~\n`)
}

/** The later programs of a page continue with the client of its first. */
function moduleOf({ language, code }: Block): string {
  if (language === 'js') return code
  const client =
    "import { Client } from 'lograft/client'\nawait using client = new Client({ bootstrap: '127.0.0.1:9092' })\n"
  return transformSync(code.includes('new Client(') ? code : client + code, {
    loader: 'ts',
    target: 'node26',
  }).code
}

function programStep(block: Block): string {
  const { code, output } = block
  const command = `node ${fileOf(block)} > output`
  if (output === null) return shell(code.includes('console.log') ? `${command}; test -s output` : command)
  if (!code.includes('SIGINT')) return shell(command) + prints('cat output', output)
  // A worker handles its jobs in any order, until it is interrupted.
  const sorted = `${output.trimEnd().split('\n').sort().join('\n')}\n`
  return shell(`${command} &`) + prints('LC_ALL=C sort output', sorted) + shell('kill -INT $!; wait $!')
}

/** A reader gives a command that does not end a terminal of its own. */
function commandStep({ language, code: shown }: Block): string {
  // A page that was written for one broker may run on three (`setupOf`).
  const code = shown.replace(/^(\+ topic .*replication factor) 1$/gm, '$1 ...')
  // `lograft dev` prints the default ports that it advertises, not the remapped ports on which it listens in this test.
  if (language === 'console')
    return `~~~console\n${code.replace(/(?<=^\d .* 127\.0\.0\.1:)909\d/gm, '...').replace(/PID_OF_\w+/g, '$$$&')}~~~\n`
  const startsCluster = /lograft start.*--voters/.test(code)
  return shell(
    (startsCluster ? `stop_serving\n${code}` : code)
      .replace(/^(npx )?lograft start[^&\n]*$/gm, 'serve $&')
      .replace(/^lograft dev [^&\n]*$/gm, 'serve_cluster $&')
      .replace(/^(lograft consume(?!.*--(count|exit-at-end))|curl .*event-stream)/gm, 'follow $&'),
  )
}

/** The test of a bug has to pass with the page's fix. A simulation runs only its first seed. */
function testSessions(checkout: string, page: Page): Session[] {
  return testsOf(checkout, page).map(({ title, command, files, bug }) => {
    const texts = [command, ...Object.values(files)]
    return {
      title: `${page.path}: ${title}`,
      files: bug?.fixed ?? files,
      script: shell(`export LOGRAFT_SEED=1\n${command}`),
      blocks: page.blocks.filter(({ code }) => texts.some((text) => text.includes(code))),
    }
  })
}

/** Without the fix, the test of a bug has to fail with the page's message. */
export function bugSessions(checkout: string, page: Page): Session[] {
  return testsOf(checkout, page).flatMap(({ title, command, files, bug }) => {
    if (bug === null) return []
    const messages = bug.failure.map((line) => `grep -F -- ${quote(line.trim())} output`)
    const script = shell(
      [`if ${command.trim()} > output; then exit 1; fi`, 'cat output', ...messages].join('\n'),
    )
    return [{ title: `${page.path}: ${title}, before the fix`, files, script, blocks: [] }]
  })
}

function testsOf(checkout: string, { path }: Page): Example[] {
  if (!testPages.test(path)) return []
  return examplesOf(path, checkout).filter(
    ({ command, files }) => obstacleOf([command, ...Object.values(files)].join('\n')) === undefined,
  )
}

function exampleSessions(checkout: string): Session[] {
  const directory = join(checkout, 'examples')
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith('.js')) : []
  return names.map((name) => ({
    title: `examples/${name}`,
    files: {
      [name]: readFileSync(join(directory, name), 'utf8'),
      'package.json': '{ "type": "module" }',
    },
    script: shell(`node ${name} > output; test -s output`),
    blocks: [],
  }))
}
