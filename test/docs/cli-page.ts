/** docs/cli.md, generated from the declarations that also produce `--help`. */
import { Command, type Option } from 'commander'
import { addClientFlags } from '../../src/tools/cli/declarations/client-flags.ts'
import { program } from '../../src/tools/cli/program.ts'

const clientFlags = addClientFlags(new Command(), 'reads').options

export function cliPage(): string {
  const root = program([])
  const commands = leavesOf(root)
  const index = commands.map((command) => {
    const name = nameOf(command)
    return `| [\`${name}\`](#${name.replaceAll(' ', '-')}) | ${cell(command.description())} |`
  })
  return `# Command line

<!-- written by \`npm run docs\` from src/tools/cli; a test compares them -->

Run \`npx lograft COMMAND\` in a project that has installed lograft, or \`node build/bundle/cli/lograft.js COMMAND\` in a built checkout.
\`lograft COMMAND --help\` prints the same reference, and \`lograft --version\` the version.

${notesOf(root)}

| command | purpose |
|---|---|
${index.join('\n')}

## Client flags

Commands that connect to a running cluster accept these flags. [Using the command line](command-line.md#precedence) says which takes
precedence, and [Securing clients](security/clients.md) describes the file for \`--command-config\`.

${flagTable(root, clientFlags)}

${commands.map(section).join('\n\n')}
`
}

function leavesOf(command: Command): Command[] {
  if (command.commands.length === 0) return [command]
  return command.commands.filter((each) => each.name() !== 'help').flatMap(leavesOf)
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`
}

function section(command: Command): string {
  const isAmong = (options: readonly Option[]) => (option: Option) =>
    options.some(({ flags, description }) => flags === option.flags && description === option.description)
  const isClient = clientFlags.every(isAmong(command.options))
  const own = command.options.filter(
    (option) => !option.hidden && !(isClient && isAmong(clientFlags)(option)),
  )
  const notes = notesOf(command)
  return [
    `## ${nameOf(command)}`,
    codeBlock(`${nameOf(command)} ${command.usage()}`),
    `${command.description()}${isClient ? ' Accepts the [client flags](#client-flags).' : ''}`,
    ...(own.length === 0 ? [] : [flagTable(command, own)]),
    ...(notes === '' ? [] : [codeBlock(notes)]),
  ].join('\n\n')
}

function flagTable(command: Command, options: readonly Option[]): string {
  const rows = options.map((option) => {
    const meaning = cell(command.createHelp().optionDescription(option))
    return `| \`${option.flags.replaceAll('|', '\\|')}\` | ${meaning}${option.mandatory ? ' (required)' : ''} |`
  })
  return `| flag | meaning |\n|---|---|\n${rows.join('\n')}`
}

/** Returns the text that `--help` prints after the flags. Commander offers it only as part of the whole output. */
function notesOf(command: Command): string {
  let output = ''
  command.configureOutput({
    writeOut: (text) => {
      output += text
    },
  })
  command.outputHelp()
  return output.slice(command.helpInformation().length).trim()
}

const codeBlock = (text: string): string => `\`\`\`text\n${text}\n\`\`\``
const cell = (text: string): string => text.replace(/[\\|*<]/g, '\\$&')
