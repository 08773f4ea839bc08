// @slow runs the compiler

import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../runner/tiers.ts'
import { built } from '../../support/build.ts'
import { originalPath } from './libraries.ts'

const typesOf = (path: string) => join(path, 'types/index.js')
const typeArguments: Record<string, string> = {
  XOR: '<{ a: 1 }, { b: 2 }>',
  Without: '<{ a: 1 }, { b: 2 }>',
  SASLMechanismOptions: "<'plain'>",
  ValueOf: '<{ a: 1 }>',
}

t.test(
  'every declaration of kafkajs and ours are assignable to each other',
  { timeout: 120_000 },
  async (t) => {
    const declarations = readFileSync(join(originalPath, 'types/index.d.ts'), 'utf8')
    // A declaration file without `export {}` also exports what it does not mark.
    const found = [...declarations.matchAll(/^(?:export )?(type|interface|class|enum|const|var) (\w+)(<?)/gm)]
    const checks = found.flatMap(([, kind = '', name = '', isGeneric]) => {
      const type = name + (isGeneric ? (typeArguments[name] ?? '<string>') : '')
      const pairs = [
        ...(['const', 'var'].includes(kind) ? [] : [[`theirs.${type}`, `ours.${type}`]]),
        ...(['type', 'interface'].includes(kind) ? [] : [[`typeof theirs.${name}`, `typeof ours.${name}`]]),
      ]
      return pairs.flatMap(([a, b]) => [
        `void ((x: ${a}): ${b} => x)`,
        `void ((x: ${b}): ${a} => x)`,
        // Assignability alone would not notice a missing optional property.
        `void ((x: keyof ${a}): keyof ${b} => x)`,
      ])
    })
    t.ok(found.length > 150, `${found.length} declarations`)
    const compilerOptions = {
      strict: true,
      noEmit: true,
      module: 'nodenext',
      types: ['node'],
      typeRoots: [join(root, 'node_modules/@types')],
    }
    const directory = t.testdir({
      'tsconfig.json': JSON.stringify({ compilerOptions, files: ['checks.cts'] }),
    })
    const lines = [
      `import type * as theirs from ${JSON.stringify(typesOf(originalPath))}`,
      `import type * as ours from ${JSON.stringify(typesOf(built('kafkajs')))}`,
      ...checks,
      // Listeners get their payload from the name of the event.
      'void ((c: ours.Consumer) => c.on(c.events.GROUP_JOIN, ({ payload }): boolean => payload.isLeader))',
      "void ((k: ours.Kafka) => k.consumer({ groupId: 'g', groupInstanceId: 'i', assignors: ['cooperative-sticky'] }))",
    ]
    writeFileSync(join(directory, 'checks.cts'), lines.join('\n'))
    const output = await new Promise<string>((resolve) =>
      execFile(join(root, 'node_modules/.bin/tsc'), ['-p', directory], (error, stdout) =>
        resolve(stdout || (error?.message ?? '')),
      ),
    )
    t.equal(output, '')
  },
)
