/** Applies the file of `lograft dev` inside a broker's process, where that needs neither a port nor credentials. */
import { KafkaError } from '../../../../client/client.ts'
import type { SupervisedParts } from '../../../main.ts'
import { applyAtStart } from '../../../operations/declaration/apply-at-start.ts'
import { readDeclaration } from '../../../operations/declaration/declaration.ts'
import { DeclarationError } from '../../../operations/declaration/declaration-error.ts'

/** Resolves with the mistake in the file, or null. */
export async function applyDeclarationFile(
  { broker, services }: SupervisedParts,
  file: string,
  isFirstStart: boolean,
): Promise<string | null> {
  const { disk, clock } = broker.world
  try {
    await applyAtStart(services, readDeclaration(disk, file, []), { isFirstStart, nowMs: clock.now() })
    return null
  } catch (error) {
    if (error instanceof DeclarationError || error instanceof KafkaError) return error.message
    throw error
  }
}
