import type { KafkaError } from '../../../client/client.ts'
import { asKafkaError, throwErrors } from '../../../client/internal.ts'
import { print, printJson } from './terminal.ts'
import type { ClientFlags } from './with-client.ts'

/**
 * Deletes topics or groups and prints those that are gone, also when others could not be deleted.
 * @param remove deletes one of them
 * @throws KafkaError
 */
export async function deleteEach(
  what: 'topic' | 'group',
  names: readonly string[],
  flags: ClientFlags,
  remove: (name: string) => Promise<void>,
): Promise<void> {
  const distinct = [...new Set(names)]
  const results = await Promise.allSettled(distinct.map(remove))
  const failures: KafkaError[] = []
  for (const [i, result] of results.entries()) {
    if (result.status === 'rejected') failures.push(asKafkaError(result.reason))
    else if (flags.json === true) await printJson({ [what]: distinct[i], deleted: true })
    else await print(`${what} ${distinct[i]} deleted`)
  }
  throwErrors(failures)
}
