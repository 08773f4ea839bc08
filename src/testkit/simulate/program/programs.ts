/**
 * The instances of a run that are started from an entry file.
 *
 *   program-life.ts   one life: its start, when it is ready, and how it ends
 *   patience.ts       how long `start` waits for its packages
 *   process-object.ts its `process`
 *   globals.ts        its `globalThis`
 *   built-ins.ts      its view of Node's modules, with files that are read in virtual time (blocking-fs.ts)
 *   differences.ts    reports where it differs from a process of Node
 *   modules.ts        its modules, which targets.ts finds and compile.ts turns into functions once for all lives
 */
import { realpathSync, statSync } from 'node:fs'
import { delimiter, isAbsolute, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { checkArguments, is, ofType } from '../../embedded/check-options.ts'
import { type Instances, type SupervisedInstance, viewOf } from '../instances.ts'
import type { PendingAwaits } from '../pending-awaits.ts'
import type { VirtualNetwork } from '../runtime/http/network.ts'
import type { Overrides } from '../runtime/overrides.ts'
import type { RealWorkWatch } from '../runtime/real-work.ts'
import type { ProgramInstance, ProgramOptions } from '../simulation.ts'
import { SharedBuiltIns } from './built-ins.ts'
import type { Differences } from './differences.ts'
import { Globals } from './globals.ts'
import { parseNodeOptions } from './node-options.ts'
import { Patience } from './patience.ts'
import { checkSignal } from './process-object.ts'
import { type Program, ProgramLife, type ProgramRuntime } from './program-life.ts'
import { findFile } from './resolve.ts'
import { installSourceMaps } from './source-maps.ts'

export interface ProgramsOptions {
  readonly instances: Instances
  readonly network: VirtualNetwork
  readonly awaits: PendingAwaits
  readonly watch: RealWorkWatch
  readonly overrides: Overrides
  readonly differences: Differences
  readonly timeLimitMs: number
}

export class Programs {
  readonly #options: ProgramsOptions
  readonly #instances: SupervisedInstance[] = []
  /** A run without programs does without its overrides. */
  #runtime: ProgramRuntime | null = null

  constructor(options: ProgramsOptions) {
    this.#options = options
  }

  get neverReady(): SupervisedInstance | undefined {
    return this.#instances.find(({ hasBeenReady, isFinished }) => !hasBeenReady && !isFinished)
  }

  /** See `Simulation.start`. */
  async start(name: string, entry: string | URL, options: ProgramOptions = {}): Promise<ProgramInstance> {
    const { instances, network } = this.#options
    // Overrides that are installed after the end of the run would stay.
    if (!network.processes.scenario.isAlive) await new Promise(() => {})
    this.#runtime ??= this.#install()
    const runtime = this.#runtime
    const program = programOf(entry, options, runtime.globals.testEnvironment)
    const zone = program.env.TZ
    if (
      zone !== runtime.globals.testEnvironment.TZ &&
      zone !== Intl.DateTimeFormat().resolvedOptions().timeZone
    )
      runtime.differences.report(
        'time zone',
        `Dates ignore TZ=${zone} of instance '${name}'. Set TZ for the test.`,
      )
    for (const problem of program.nodeOptions.problems) runtime.differences.report('NODE_OPTIONS', problem)
    let life: ProgramLife
    const instance: SupervisedInstance = instances.add(name, () => {
      life = new ProgramLife(program, instance, runtime)
      return life.start()
    })
    this.#instances.push(instance)
    await instance.restart()
    const stop: ProgramInstance['stop'] = async (signal = 'SIGTERM') => {
      checkSignal(signal, 'stop: the signal')
      const stopped = life
      const status = await stopped.stop(signal)
      // A crash has scheduled a restart, before the signal or during the shutdown.
      if (life === stopped && !instance.isFinished) instance.crash(Infinity)
      return status
    }
    return Object.assign(viewOf(instance), { stop })
  }

  #install(): ProgramRuntime {
    const { network, awaits, watch, overrides, differences, timeLimitMs } = this.#options
    installSourceMaps(overrides)
    return {
      network,
      awaits,
      watch,
      differences,
      patience: new Patience(timeLimitMs),
      globals: new Globals(overrides),
      builtIns: new SharedBuiltIns(overrides),
    }
  }
}

const isEntry = (value: unknown): boolean =>
  (typeof value === 'string' && value !== '') || (Object(value) as Partial<URL>).protocol === 'file:'

/** @throws TypeError, RangeError */
function programOf(entry: string | URL, options: ProgramOptions, inherited: NodeJS.ProcessEnv): Program {
  ofType('a function, or the path or URL of an entry file', isEntry)(entry, 'start: the second argument')
  checkArguments('start', options, {
    env: (env, name) => {
      // `process.env` is no plain object on every runtime.
      const variables: unknown =
        typeof env === 'object' && !Array.isArray(env) && env !== null ? { ...env } : env
      is.recordOf((value, key) => value === undefined || is.scalar(value, key))(variables, name)
    },
    args: is.listOf(ofType('a string', (value) => typeof value === 'string')),
    ready: (ready, name) =>
      typeof ready === 'number'
        ? is.integer(1, 65_535)(ready, name)
        : ofType("a port, a function or 'exit'", (value) => typeof value === 'function' || value === 'exit')(
            ready,
            name,
          ),
    modules: is.object,
    cwd: ofType('the path or URL of a directory', isEntry),
  })
  const { env, args = [], ready, modules = {}, cwd = '.' } = options
  const variables = Object.entries({ ...inherited, ...env }).filter(([, value]) => value !== undefined)
  const isPath = (key: string): boolean => /^(\.|file:)/.test(key) || isAbsolute(key)
  const environment = Object.fromEntries(variables.map(([key, value]) => [key, String(value)]))
  const directory = pathOf(cwd)
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new TypeError(`start: cwd: there is no directory ${directory}`)
  return {
    file: existingFile(entry, 'start: there is no entry file'),
    env: environment,
    cwd: realpathSync(directory),
    nodeOptions: parseNodeOptions(environment.NODE_OPTIONS, inherited.NODE_OPTIONS),
    globalPaths: (environment.NODE_PATH ?? '')
      .split(delimiter)
      .flatMap((path) => (path ? resolve(directory, path) : [])),
    args,
    ready,
    replacements: new Map(
      Object.entries(modules).map(([key, value]) => [
        isPath(key) ? existingFile(key, 'start: modules: there is no file') : key.replace(/^node:/, ''),
        value,
      ]),
    ),
  }
}

function pathOf(location: string | URL): string {
  const text = String(location)
  return text.startsWith('file:') ? fileURLToPath(text) : resolve(text)
}

function existingFile(location: string | URL, complaint: string): string {
  const path = pathOf(location)
  const file = findFile(path)
  if (file === null) throw new TypeError(`${complaint} ${path}`)
  return file
}
