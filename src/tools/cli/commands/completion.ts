/** `lograft completion` */
import { statSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import type { Command } from 'commander'
import { bashReplacements, splitBashLine } from '../completion/bash-words.ts'
import { expectationAt, type Suggestion, type WordExpectation } from '../completion/expectation.ts'
import { type CompletedShell, completionScripts } from '../completion/scripts.ts'
import type { ClusterFlags } from '../contexts/cluster-choice.ts'
import { ContextDirectory } from '../contexts/directory.ts'
import { exitCodes } from '../errors.ts'
import { visible } from '../format.ts'
import { printBytes } from '../terminal.ts'

/** The shell accepts no input while it waits for the cluster. */
const waitMsMax = 3_000

/** @param typed the words up to the cursor; from bash, the line up to the cursor and the part of it to replace */
export async function runCompletion(
  shell: CompletedShell,
  typed: readonly string[] | undefined,
  declareAll: () => Command,
): Promise<void> {
  if (typed === undefined) return printBytes(Buffer.from(completionScripts[shell]))
  const words = shell === 'bash' ? splitBashLine(typed[0] ?? '').words : typed
  const expectation = expectationAt(declareAll(), words.slice(1).map(expanded))
  const lines =
    expectation.kind === 'files' ? ['files'] : linesFor(shell, typed, await suggestionsFor(expectation))
  await printBytes(Buffer.from(`${lines.join('\n')}\n`))
  // Exit at once, because a connection attempt may still be in progress.
  process.exit(exitCodes.done)
}

/** Shells pass words unexpanded, as in -b $BROKERS and --command-config ~/client.properties. */
function expanded(word: string): string {
  return word
    .replace(/^~(?=\/)/, '$$HOME')
    .replace(/\$\{?(\w+)\}?/g, (all, name: string) => process.env[name] ?? all)
}

async function suggestionsFor(expectation: WordExpectation): Promise<readonly Suggestion[]> {
  if (expectation.kind === 'fixed') return expectation.suggestions
  const names =
    'flags' in expectation
      ? await fetchNames(expectation.kind, expectation.flags)
      : new ContextDirectory().names()
  // Leave out names that would be read as a flag or a home directory, or that would control the terminal.
  return names.filter((name) => /^[^~-]/.test(name) && visible(name) === name).map((text) => ({ text }))
}

async function fetchNames(kind: 'topics' | 'groups', flags: ClusterFlags): Promise<readonly string[]> {
  // Reading a pipe could block without limit, and would use up its content.
  if (
    flags.commandConfig !== undefined &&
    !statSync(flags.commandConfig, { throwIfNoEntry: false })?.isFile()
  )
    return []
  const { withClient } = await import('../with-client.ts')
  let names: readonly string[] = []
  const fetching = withClient(flags, async (client) => {
    names =
      kind === 'topics'
        ? (await client.admin().listTopics()).map(({ name }) => name)
        : (await client.admin().listGroups()).map(({ groupId }) => groupId)
  })
  await Promise.race([fetching, setTimeout(waitMsMax, undefined, { ref: false })])
  return names
}

function linesFor(
  shell: CompletedShell,
  typed: readonly string[],
  suggestions: readonly Suggestion[],
): string[] {
  if (shell === 'bash') {
    const [line = '', replaced = ''] = typed
    const [flag = ''] = /^--[^=]*=/.exec(splitBashLine(line).words.at(-1) ?? '') ?? []
    return [
      'names',
      ...bashReplacements(
        line,
        replaced,
        suggestions.map(({ text }) => flag + text),
      ),
    ]
  }
  if (suggestions[0]?.description === undefined) return ['names', ...suggestions.map(({ text }) => text)]
  const separator = shell === 'zsh' ? ':' : '\t'
  return ['described', ...suggestions.map(({ text, description }) => `${text}${separator}${description}`)]
}
