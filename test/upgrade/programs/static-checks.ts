/** What is checked of a release without running its programs. The release's own build decides what has to be accepted. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { parseProperties } from '../../../src/config/properties.ts'
import * as settings from '../../../src/config/settings.ts'
import { program } from '../../../src/tools/cli/program.ts'
import { root } from '../../runner/tiers.ts'
import { temporaryDirectory } from '../../security/tls/fixture.ts'
import type { Release } from '../releases.ts'
import { commandLinesOf, type Program, usageBreaks, usageErrorOf } from './command-lines.ts'
import { compile, writePrograms } from './compile.ts'
import { entryPointsOf } from './declarations.ts'
import { isProgram, manualOf, type Page } from './manual.ts'

export function checkManual(t: Test, { commit, directory, skip }: Release): void {
  const pages = skip ? [] : manualOf(directory)
  const programs = pages.flatMap(({ blocks }) => blocks.filter(isProgram))

  t.test(
    `the ${programs.length} programs in the manual of ${commit} and its examples have no new type error`,
    { skip },
    async (t) => {
      const project = temporaryDirectory()
      writePrograms(project, directory, programs)
      // After a syntax error, or without the declarations, the compiler would check nothing.
      writeFileSync(join(project, 'canary.ts'), 'client.removedMethod()')
      const before = compile(project, entryPointsOf(directory))
      const after = compile(project, entryPointsOf(root))
      t.match([...after.values()].join('\n'), "'removedMethod' does not exist on type 'Client'")
      t.strictSame(
        [...after].flatMap(([position, message]) => (before.has(position) ? [] : [message])),
        [],
      )
    },
  )

  t.test(
    `all commands and flags of ${commit} exist, and the command lines of its manual parse`,
    { skip },
    async (t) => {
      const released = await load<{ program: Program }>(directory, 'tools/cli/program.js')
      t.strictSame(usageBreaks(released.program([]), program([])), [])
      // The others have placeholders or variables, or only name a command.
      const complete = pages
        .flatMap(commandLinesOf)
        .filter((words) => usageErrorOf(released.program, words) === null)
      t.ok(complete.length > 100, `${complete.length} command lines`)
      for (const words of complete) t.equal(usageErrorOf(program, words), null, `lograft ${words.join(' ')}`)
    },
  )

  t.test(
    `the settings in the manual of ${commit} exist, and its values are accepted`,
    { skip },
    async (t) => {
      const released = await load<typeof settings>(directory, 'config/settings.js')
      t.strictSame(
        released.settingNames.filter(
          (name) =>
            !settings.settingNames.includes(name) && pages.some(({ text }) => text.includes(`\`${name}\``)),
        ),
        [],
      )
      const values = pages.flatMap(settingsOf).filter((value) => accepts(released, value))
      t.ok(values.length > 30, `${values.length} values`)
      t.strictSame(
        values.filter((value) => !accepts(settings, value)),
        [],
      )
    },
  )
}

async function load<Module>(checkout: string, path: string): Promise<Module> {
  return (await import(pathToFileURL(join(checkout, 'build/src', path)).href)) as Module
}

function settingsOf({ text }: Page): (readonly [string, string])[] {
  const matches = text.matchAll(/^```properties\n(.*?)^```$|(?:--set |`)(\w+\.[\w.]+=[^\s`]+)/gms)
  return [...matches].flatMap(([, block, single]) => [...parseProperties(block ?? single ?? '')])
}

function accepts({ Settings }: typeof settings, [name, text]: readonly [string, string]): boolean {
  try {
    new Settings().set(name, text, 'file')
    return true
  } catch {
    return false
  }
}
