/**
 * KAFKA_BROKERS and SCHEMA_REGISTRY_URL are often exported for an application, not for the command line. So a change is
 * refused when the user's context names a different address than the variable does.
 */
import { messageOf } from '../../../base/errors.ts'
import type { Environment } from '../../../config/properties.ts'
import type { CommandConfig } from '../command-config/command-config.ts'
import { UsageError } from '../errors.ts'
import { addressesIn, isStartedByRun, standingContext } from './cluster-choice.ts'
import { ContextDirectory } from './directory.ts'
import { readContext } from './read-context.ts'

const variables = {
  KAFKA_BROKERS: { flag: '--bootstrap', addressOf: ({ options }: CommandConfig) => options.bootstrap },
  SCHEMA_REGISTRY_URL: { flag: '--registry', addressOf: ({ registry }: CommandConfig) => registry().url },
}

/** To be called when `variable` has chosen the target. @throws UsageError, which names both targets */
export function refuseAmbiguous(variable: keyof typeof variables, environment: Environment): void {
  const { flag, addressOf } = variables[variable]
  const chosen = environment[variable] ?? ''
  const name = standingContext(environment)?.context
  const contexts = new ContextDirectory(environment)
  if (isStartedByRun(chosen, environment) || name === undefined || !contexts.names().includes(name)) return
  const refusal = (conflict: string) =>
    new UsageError(
      `nothing was changed: ${variable} names ${chosen}, but context ${name} ${conflict}. ` +
        `Choose one with ${flag} ${chosen} or --context ${name}`,
    )
  let address: string | undefined
  try {
    address = addressOf(readContext(contexts.pathOf(name)).toConfig())?.toString()
  } catch (error) {
    throw refusal(`cannot be read (${messageOf(error)})`)
  }
  if (address !== undefined && !overlap(chosen, address)) throw refusal(`names ${address}`)
}

const overlap = (one: string, other: string): boolean =>
  addressesIn(one).some((address) => addressesIn(other).includes(address))
