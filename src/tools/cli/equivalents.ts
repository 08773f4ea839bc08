/** Our equivalents of what users of rpk and kcat type. They are hints in usage errors, not aliases. */
import type { Command } from 'commander'

// biome-ignore format: one row for each habit
export const habits: readonly (readonly [command: string, words: readonly string[], equivalent: string])[] = [
  ['lograft', ['-C'], 'lograft consume'],
  ['lograft', ['-P'], 'lograft produce'],
  ['lograft', ['-L'], 'lograft topic describe'],
  ['lograft', ['export'], 'lograft topic export'],
  ['lograft topic', ['apply', 'import'], 'lograft apply'],
  ['lograft topic', ['consume'], 'lograft consume'],
  ['lograft topic', ['produce'], 'lograft produce'],
  ['lograft topic', ['alter-config', 'add-partitions'], 'lograft topic alter'],
  ['lograft topic', ['trim-prefix'], 'lograft topic trim'],
  ['lograft topic create', ['-c', '--topic-config'], '--config'],
  ['lograft cluster', ['health'], 'lograft cluster status --check'],
  ['lograft cluster', ['info', 'metadata'], 'lograft cluster status'],
  ['lograft group', ['seek'], 'lograft group reset-offsets'],
  ['lograft consume', ['-t'], 'the argument TOPIC'],
  ['lograft consume', ['-o', '--offset'], '--from'],
  ['lograft consume', ['-e'], '--exit-at-end'],
  ['lograft consume', ['-c', '--num'], '--count'],
  ['lograft consume', ['-f'], '--format'],
  ['lograft consume', ['-K'], '--format with %k and %v'],
  ['lograft consume', ['-J'], '--json'],
  ['lograft consume', ['-g', '-G'], '--group'],
  ['lograft produce', ['-t'], 'the argument TOPIC'],
  ['lograft produce', ['-K'], '--key-separator'],
  ['lograft produce', ['-k', '--key'], '--key-separator and a key in each line'],
  ['lograft produce', ['-H'], '--header'],
  ['lograft produce', ['-z'], '--compression'],
]

/** What to use instead of a subcommand or flag that `command` does not know. */
export function equivalentOf(command: Command, word: string): string | undefined {
  if (word === '--brokers') return command.options.find(({ long }) => long === '--bootstrap')?.long
  const path = pathOf(command)
  return habits.find(([where, words]) => where === path && words.includes(word))?.[2]
}

const pathOf = (command: Command): string =>
  command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
