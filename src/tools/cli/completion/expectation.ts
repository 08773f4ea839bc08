/** Derives from the declarations of the commands what may be typed at the cursor. */

import type { Argument, Command, Option } from 'commander'
import { moveLeadingFlags, subcommandOf } from '../leading-flags.ts'

export interface Suggestion {
  readonly text: string
  readonly description?: string
}

export type WordExpectation =
  | { readonly kind: 'fixed'; readonly suggestions: readonly Suggestion[] }
  | { readonly kind: 'files' | 'contexts' }
  | { readonly kind: 'topics' | 'groups'; readonly flags: Readonly<Record<string, string>> }

interface Typed {
  command: Command
  readonly flags: Record<string, string>
  argumentCount: number
  /** The flag whose value comes next. */
  pending: Option | undefined
}

/** @param words those after `lograft`, up to the one at the cursor */
export function expectationAt(root: Command, words: readonly string[]): WordExpectation {
  const typed = follow(root, moveLeadingFlags(root, words.slice(0, -1)))
  const { command, argumentCount, pending } = typed
  const current = words.at(-1) ?? ''
  const help = command.createHelp()
  if (command.commands.length > 0 && words.at(-2) === '--context') return { kind: 'contexts' }
  if (pending !== undefined) return expectedValue(typed, pending)
  if (/^--.*=/.test(current)) return expectedValue(typed, optionOf(command, current))
  if (current.startsWith('-')) {
    const suggestions = help
      .visibleOptions(command)
      .map(({ long = '', description }) => ({ text: long, description }))
    return { kind: 'fixed', suggestions }
  }
  if (command.commands.length > 0 && argumentCount === 0) {
    const suggestions = help
      .visibleCommands(command)
      .map((each) => ({ text: each.name(), description: each.description() }))
    return { kind: 'fixed', suggestions }
  }
  return expectedValue(
    typed,
    command.registeredArguments.find(({ variadic }, at) => variadic || at === argumentCount),
  )
}

function follow(root: Command, words: readonly string[]): Typed {
  const typed: Typed = { command: root, flags: {}, argumentCount: 0, pending: undefined }
  for (const word of words) {
    if (typed.pending !== undefined) {
      typed.flags[typed.pending.attributeName()] = word
      typed.pending = undefined
    } else if (word.startsWith('-')) {
      const option = optionOf(typed.command, word)
      if (option?.required !== true) continue
      if (word === option.long || word === option.short) typed.pending = option
      else typed.flags[option.attributeName()] = word.replace(/^--[^=]*=|^-./, '')
    } else {
      const subcommand = subcommandOf(typed.command, word)
      if (subcommand === undefined) typed.argumentCount++
      else if (word !== 'help') typed.command = subcommand
    }
  }
  return typed
}

function optionOf(command: Command, word: string): Option | undefined {
  return command.options.find(({ long, short }) => long === word.split('=')[0] || short === word.slice(0, 2))
}

/** The placeholder of a value, such as TOPIC or FILE, says what it is. */
function expectedValue(typed: Typed, declared: Option | Argument | undefined): WordExpectation {
  const { command } = typed
  const flags = clusterFlagsOf(typed)
  const placeholder = declared === undefined ? '' : placeholderOf(command, declared)
  if (flags !== null && placeholder.endsWith('TOPIC')) return { kind: 'topics', flags }
  if (flags !== null && placeholder === 'GROUP') return { kind: 'groups', flags }
  if (placeholder === 'CONTEXT') return { kind: 'contexts' }
  if (/(FILE|DIR|PATH|COMMAND)$/.test(placeholder)) return { kind: 'files' }
  const choices = declared?.argChoices ?? (placeholder === 'POSITION' ? ['beginning', 'end'] : [])
  return { kind: 'fixed', suggestions: choices.map((text) => ({ text })) }
}

/** Returns the flags that select the cluster whose topics and groups are completed; null if no cluster is selected. */
function clusterFlagsOf({ command, flags }: Typed): Typed['flags'] | null {
  const has = (flag: string) => command.options.some(({ long }) => long === flag)
  if (!has('--source-context')) return has('--context') ? flags : null
  const source = { bootstrap: flags.source, commandConfig: flags.sourceConfig, context: flags.sourceContext }
  const given = Object.entries(source).filter((entry): entry is [string, string] => entry[1] !== undefined)
  return given.length === 0 ? null : Object.fromEntries(given)
}

function placeholderOf(command: Command, declared: Option | Argument): string {
  if ('flags' in declared)
    return declared.long === '--topic' ? 'TOPIC' : (/<(.*)>/.exec(declared.flags)?.[1] ?? '')
  const isExistingTopic =
    command.parent?.name() === 'topic' && !['create', 'restore'].includes(command.name())
  return isExistingTopic ? 'TOPIC' : declared.name()
}
