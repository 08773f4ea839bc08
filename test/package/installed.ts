/** Packs lograft, installs the tarball in an empty directory, and runs commands in projects below it. */
import { execFile } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { notInstalled, smokeTools, toolsDirectory } from '../install/cache.ts'
import { root } from '../runner/tiers.ts'
import { built } from '../support/build.ts'
import { environment } from '../support/processes.ts'

export type Files = Readonly<Record<string, string>>

export interface Result {
  readonly code: number | string
  /** stdout, then stderr. */
  readonly output: string
}

const exec = promisify(execFile)
const tools = join(toolsDirectory, 'node/node_modules')
const checkout = join(root, 'node_modules')
const commandTimeoutMs = 600_000

/** What a user would install besides lograft, and where the tests take it from. */
const usersPackages = {
  [tools]: ['@nestjs', '@types', 'jest', 'kafkajs', 'reflect-metadata', 'rxjs', 'ts-jest', 'typescript'],
  [smokeTools.modules]: ['vitest'],
  [checkout]: ['tap'],
}

export const skip = existsSync(join(toolsDirectory, 'node/installed-from'))
  ? smokeTools.skip
  : notInstalled('ts-jest')

export const skipRuntimes = existsSync(join(toolsDirectory, 'runtimes/installed-from'))
  ? false
  : notInstalled('Bun, Deno and Yarn')

export class Installation {
  readonly #directory = mkdtempSync(join(tmpdir(), 'lograft-package-'))
  readonly #application = join(this.#directory, 'application')
  readonly tarball = join(this.#directory, 'lograft.tgz')
  /** The installed package. */
  readonly path = join(this.#application, 'node_modules/lograft')

  /** @param versions of the dependencies: what a user gets today, or those of the checkout's lock file */
  async install(versions: 'newest' | 'locked' = 'newest'): Promise<void> {
    await this.#pack()
    writeFiles(this.#application, { 'package.json': '{}' })
    // npm keeps the entries that the tarball needs, and prunes the rest.
    if (versions === 'locked')
      cpSync(join(root, 'package-lock.json'), join(this.#application, 'package-lock.json'))
    const install = [
      'install',
      '--engine-strict',
      '--ignore-scripts',
      '--prefer-offline',
      '--no-audit',
      this.tarball,
    ]
    await exec('npm', install, { cwd: this.#application })
    mkdirSync(join(this.#directory, 'node_modules'))
    for (const [source, names] of Object.entries(usersPackages)) {
      for (const name of names) symlinkSync(join(source, name), join(this.#directory, 'node_modules', name))
    }
  }

  /** Packs a copy, because `prepack` rewrites the build, which other test files are using. */
  async #pack(): Promise<void> {
    built('bundle')
    const copy = this.newDirectory()
    const { files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { files: string[] }
    const included = files.filter((path) => !path.startsWith('!') && path !== 'build/commonjs')
    // A broker that starts meanwhile renames its code cache.
    const filter = (path: string): boolean => !path.endsWith('.cache')
    for (const path of ['package.json', 'README.md', 'LICENSE', ...included]) {
      cpSync(join(root, path), join(copy, path), { recursive: true, filter })
    }
    await exec(process.execPath, [join(root, 'scripts/commonjs.ts'), copy])
    const { stdout } = await exec('npm', ['pack', '--silent', '--ignore-scripts'], { cwd: copy })
    symlinkSync(join(copy, stdout.trim()), this.tarball)
  }

  /** Builds and packs lograft-client, and resolves with the path of its tarball. */
  async packClient(): Promise<string> {
    const cwd = this.newDirectory()
    await exec(process.execPath, [join(root, 'scripts/client-package.ts'), cwd])
    const { stdout } = await exec('npm', ['pack', '--silent', './lograft-client'], { cwd })
    return join(cwd, stdout.trim())
  }

  /** Creates a directory that is removed with the installation. */
  newDirectory(): string {
    return mkdtempSync(join(this.#directory, 'files-'))
  }

  /** Installs the tarball with Yarn 1, which refuses any package that does not declare support for this Node. */
  async runWithYarn(command: string, files: Files): Promise<Result> {
    const yarn = join(toolsDirectory, 'runtimes/node_modules/.bin/yarn')
    const flags =
      '--non-interactive --ignore-scripts --ignore-optional --registry "$(npm config get registry)"'
    const cache = `--cache-folder '${join(this.#directory, 'yarn')}'`
    // Outside the application, whose node_modules would supply what Yarn has left out.
    return await this.run(
      `'${yarn}' add ${flags} ${cache} '${this.tarball}'; ${command}`,
      files,
      this.#directory,
    )
  }

  /** Runs a shell command in a new project that has these files. */
  async run(command: string, files: Files = {}, parent = this.#application): Promise<Result> {
    return await this.runIn(mkdtempSync(join(parent, 'project-')), command, files)
  }

  /** Writes the files to `cwd`, and runs a shell command there. */
  async runIn(cwd: string, command: string, files: Files): Promise<Result> {
    writeFiles(cwd, { 'package.json': '{}', ...files })
    const bins = [dirname(this.path), tools, smokeTools.modules, checkout].map((modules) =>
      join(modules, '.bin'),
    )
    const inherited = Object.entries(environment()).filter(([name]) => !/^(TAP|NODE_TEST)/.test(name))
    const env = {
      ...Object.fromEntries(inherited),
      PATH: [...bins, process.env.PATH].join(delimiter),
      NO_COLOR: '1',
      // The caches of jest and vitest are removed with the installation.
      TMPDIR: this.#directory,
    }
    // npx would search the registry for a command that is only on the PATH.
    const line = command.replaceAll('npx ', '')
    return exec('sh', ['-ec', line], { cwd, env, timeout: commandTimeoutMs }).then(
      ({ stdout, stderr }) => ({ code: 0, output: stdout + stderr }),
      ({ code, signal, stdout, stderr }) => ({ code: code ?? signal, output: stdout + stderr }),
    )
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

/** Reads files of test/package/programs. */
export function programs(...names: string[]): Files {
  const read = (name: string): string => readFileSync(join(root, 'test/package/programs', name), 'utf8')
  return Object.fromEntries(names.map((name) => [name, read(name)]))
}

export function writeFiles(directory: string, files: Files): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), text)
  }
}
