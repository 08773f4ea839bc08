/**
 * The instances of a run that are started from an entry file.
 *
 *   program-life.ts   one life: its start, when it is ready, and how it ends
 *   process-object.ts its `process`
 *   globals.ts        its `globalThis`
 *   built-ins.ts      its view of Node's modules, with files that are read in virtual time (blocking-fs.ts)
 *   modules.ts        its modules, which resolve.ts finds and compile.ts turns into functions once for all lives
 */
import { isAbsolute, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { checkArguments, is, ofType } from '../../embedded/check-options.ts'
import { type Instances, type SupervisedInstance, viewOf } from '../instances.ts'
import type { PendingAwaits } from '../pending-awaits.ts'
import type { VirtualNetwork } from '../runtime/http/network.ts'
import type { Overrides } from '../runtime/overrides.ts'
import type { RealWorkWatch } from '../runtime/real-work.ts'
import type { ProgramInstance, ProgramOptions } from '../simulation.ts'
import { SharedBuiltIns } from './built-ins.ts'
import { Globals } from './globals.ts'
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
    const { network, awaits, watch, overrides } = this.#options
    installSourceMaps(overrides)
    return {
      network,
      awaits,
      watch,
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
        : ofType('a port or a function', (value) => typeof value === 'function')(ready, name),
    modules: is.object,
  })
  const { env, args = [], ready, modules = {} } = options
  const variables = Object.entries({ ...inherited, ...env }).filter(([, value]) => value !== undefined)
  const isPath = (key: string): boolean => /^(\.|file:)/.test(key) || isAbsolute(key)
  return {
    file: existingFile(entry, 'start: there is no entry file'),
    env: Object.fromEntries(variables.map(([key, value]) => [key, String(value)])),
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

function existingFile(location: string | URL, complaint: string): string {
  const text = String(location)
  const path = text.startsWith('file:') ? fileURLToPath(text) : resolve(text)
  const file = findFile(path)
  if (file === null) throw new TypeError(`${complaint} ${path}`)
  return file
}
