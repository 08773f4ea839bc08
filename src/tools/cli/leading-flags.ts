/** Lets the flags that select a cluster come before the command, as in `alias prod='lograft --context prod'`. */
import type { Command } from 'commander'

const selectingFlag = /^(-b|--bootstrap|--bootstrap-server|--context|--command-config)(=|$)/

/**
 * Moves such flags after the name of the command, which then parses or rejects them like any other. Words that name no
 * command end in help or an error, and lose these flags.
 */
export function moveLeadingFlags(root: Command, words: readonly string[]): string[] {
  const rest = [...words]
  const names: string[] = []
  const flags: string[] = []
  for (let command = root; command.commands.length > 0;) {
    const [word = ''] = rest
    const subcommand = subcommandOf(command, word)
    if (selectingFlag.test(word)) flags.push(...rest.splice(0, word.includes('=') ? 1 : 2))
    else if (subcommand === undefined || word === 'help') return [...names, ...rest]
    else {
      names.push(...rest.splice(0, 1))
      command = subcommand
    }
  }
  return [...names, ...flags, ...rest]
}

export function subcommandOf(command: Command, word: string): Command | undefined {
  return command.commands.find((each) => each.name() === word || each.aliases().includes(word))
}
