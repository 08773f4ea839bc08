/** Compares what the command lines of two builds accept, without running a command. */
import type { Command } from 'commander'
import type { Page } from './manual.ts'

export type Program = (words: readonly string[]) => Command

/** The arguments of each `lograft` command of a page, in its blocks and in its prose. Variables are not expanded. */
export function commandLinesOf({ text }: Page): string[][] {
  const lines = text
    .replaceAll('\\\n', '')
    .matchAll(/(?:^ *|`|\$ |\| |npx |do |-- |--bun )lograft ((?:'[^'\n]*'|"[^"\n]*"|[^\n|;&#`<>])+)/gm)
  return [...lines].map(([, line = '']) =>
    (line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []).map((word) => word.replace(/(['"])(.*?)\1/g, '$2')),
  )
}

/** Returns null if the command, its flags and their values are accepted. */
export function usageErrorOf(program: Program, words: readonly string[]): string | null {
  const root = program(words)
  for (const command of commandsOf(root).values()) {
    command.configureOutput({ writeOut() {}, writeErr() {} })
    if (command.commands.length === 0) command.action(() => {})
  }
  try {
    root.parse(words, { from: 'user' })
    return null
  } catch (error) {
    return String(error)
  }
}

/** Finds the commands, flags and choices that are gone, and what has become required. */
export function usageBreaks(released: Command, current: Command): string[] {
  const commands = commandsOf(current)
  return [...commandsOf(released)].flatMap(([name, old]) => {
    const now = commands.get(name)
    if (now === undefined) return [`${name} is missing`]
    const without = (items: string[], others: string[]) => items.filter((item) => !others.includes(item))
    return [
      ...without(flagsOf(old.options.filter(({ hidden }) => !hidden)), flagsOf(now.options)).map(
        (flag) => `${name} lacks ${flag}`,
      ),
      ...without(requiredOf(now), requiredOf(old)).map((what) => `${name} requires ${what}`),
      ...lostChoices(old, now).map((choice) => `${name} lacks ${choice}`),
    ]
  })
}

function commandsOf(command: Command, path = 'lograft'): Map<string, Command> {
  const below = command.commands.flatMap((each) =>
    [each.name(), ...each.aliases()].flatMap((name) => [...commandsOf(each, `${path} ${name}`)]),
  )
  return new Map([[path, command], ...below])
}

function flagsOf(options: Command['options']): string[] {
  return options.flatMap(({ short, long, required, optional }) => {
    const values = optional ? ['', ' VALUE'] : [required ? ' VALUE' : '']
    return [short ?? [], long ?? []].flat().flatMap((flag) => values.map((value) => flag + value))
  })
}

function requiredOf({ options, registeredArguments }: Command): string[] {
  return [
    ...options.flatMap((option) => (option.mandatory ? [`--${option.name()}`] : [])),
    ...registeredArguments.flatMap(({ required }, at) => (required ? [`argument ${at + 1}`] : [])),
  ]
}

function lostChoices(old: Command, now: Command): string[] {
  return old.options.flatMap(({ long, argChoices = [] }) => {
    const choices = now.options.find((option) => option.long === long)?.argChoices ?? argChoices
    return argChoices.filter((choice) => !choices.includes(choice)).map((choice) => `${long} ${choice}`)
  })
}
