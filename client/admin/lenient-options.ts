/** Checks for the admin calls that accept unknown options, because programs of earlier releases may pass some. */
import { asKafkaError } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import type { Cluster } from '../connection/cluster.ts'

/** An unknown option only causes a warning, because ignoring it in a read-only call changes nothing in the cluster. */
export function checkReadOptions(
  cluster: Cluster,
  what: string,
  options: object,
  known: readonly string[],
): void {
  try {
    checkOptions(what, options, known)
  } catch (cause) {
    const { code, message } = asKafkaError(cause)
    cluster.delays.warn({ code }, `an option is ignored: ${message}`)
  }
}

/** @throws InvalidArgument when an unknown option asks for a dry run, since the call would make the change */
export function checkChangeOptions(
  cluster: Cluster,
  what: string,
  options: object,
  known: readonly string[],
): void {
  const dryRuns = Object.entries(options).filter(
    ([name, value]) => /^(dry.?run|validate.?only)$/i.test(name) && Boolean(value),
  )
  checkOptions(what, Object.fromEntries(dryRuns), known)
  checkReadOptions(cluster, what, options, known)
}
