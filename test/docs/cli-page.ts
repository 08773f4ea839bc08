/** docs/reference/cli.md, generated from the declarations that also produce `--help`. */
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

Commands that connect to a running cluster accept these flags. [Using the command line](../command-line.md#precedence) says which takes
precedence, and [Securing clients](../security.md#connect-clients-to-a-secured-cluster) describes the file for \`--command-config\`.

${flagTable(root, clientFlags)}

## The default registry

If no flag, variable, context or file names a schema registry, the cluster at \`127.0.0.1:9092\` gets the registry at \`http://127.0.0.1:8081\`.
The command first checks that both report the same cluster id. A \`schema\` command skips the check unless \`KAFKA_BROKERS\` is set.
A context, a file for \`--command-config\` and a cluster at any other address have no default registry.

## When a command refuses or asks

If \`KAFKA_BROKERS\` has chosen the cluster, a command that [changes something](../command-line.md#commands-that-change-something) compares it with the
current context, or with that of \`LOGRAFT_CONTEXT\`. If they share no address, it refuses with exit code 2, and names both. The \`schema\` commands compare
\`SCHEMA_REGISTRY_URL\` with the context's registry in the same way.

\`lograft run\` adds the addresses of its cluster to \`LOGRAFT_RUN_ADDRESSES\`, and addresses in that list are used without a check. A script under it
can still point \`KAFKA_BROKERS\` at a different cluster.

Whether a [destructive command](../command-line.md#confirmations) asks first depends on who has started it:

| the command is | asks |
|---|---|
| typed at a shell, also after \`npx\`, \`pnpm exec\`, \`sudo\` or \`ssh -t\` | yes |
| started by a shell script, \`npm run\`, \`make\`, \`xargs\` or any other program that shares its terminal | no |
| started directly by \`docker exec\` or \`docker run\`, even with \`-it\` | no |
| run with \`CI\` set, or with stdin, stdout or stderr redirected | no |

The command tells these apart by its parent processes. A shell function, a file read with \`source\`, and a script's \`exec lograft\` look typed, so
pass \`--yes\` there. On Windows, only \`CI\`, redirection, npm and make are recognized.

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
