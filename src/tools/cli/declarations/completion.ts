/** Declares `lograft completion`. */
import { Argument, type Command, Option } from 'commander'

/** @param declareAll returns the command line with all its groups */
export function addCompletion(root: Command, declareAll: () => Command): void {
  root
    .command('completion')
    .description('Print a script that completes commands, flags, contexts, topics and groups.')
    .addArgument(new Argument('<SHELL>').choices(['bash', 'zsh', 'fish']))
    // The scripts call back with this flag, once for each word.
    .addOption(new Option('--word <WORD...>').hideHelp())
    .addHelpText(
      'after',
      `
SHELL is one of these. Add its line to the file:
  bash  ~/.bashrc                   eval "$(lograft completion bash)"
  zsh   ~/.zshrc, after compinit    eval "$(lograft completion zsh)"
  fish  ~/.config/fish/config.fish  lograft completion fish | source`,
    )
    .action(async (shell, { word }) =>
      (await import('../commands/completion.ts')).runCompletion(shell, word, declareAll),
    )
}
