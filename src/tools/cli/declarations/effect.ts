/** Whether a command changes what it connects to. Such a command makes sure of its target, and names it. */
import type { Command, OptionValues } from 'commander'
import type { ClusterFlags } from '../contexts/cluster-choice.ts'

/** A function says whether a command changes something with these flags and arguments. No --dry-run does. */
export type CommandEffect = 'reads' | 'changes' | ((flags: OptionValues, args: readonly string[]) => boolean)

const effects = new WeakMap<Command, CommandEffect>()

/** The effect of a command that only reads unless it has one of these flags. */
export const changesWith =
  (...names: readonly string[]): CommandEffect =>
  (flags) =>
    names.some((name) => flags[name] !== undefined)

/** The action finds the effect among its flags, as `changes`. */
export function declareEffect(
  command: Command,
  target: NonNullable<ClusterFlags['changes']>,
  effect: CommandEffect,
): Command {
  effects.set(command, effect)
  return command.hook('preAction', () => {
    const flags = command.opts()
    const isChange = typeof effect === 'function' ? effect(flags, command.args) : effect === 'changes'
    if (isChange && flags.dryRun !== true) command.setOptionValue('changes', target)
  })
}

/** Returns undefined for a command that connects to nothing. */
export const effectOf = (command: Command): CommandEffect | undefined => effects.get(command)
