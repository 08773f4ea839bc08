/** Applies the file of `lograft dev` inside a broker's process, where that needs neither a port nor credentials. */
import type { SupervisedParts } from '../../../main.ts'
import { applyDeclaration } from '../../../testkit/embedded/declaration/apply-declaration.ts'
import { readDeclaration } from '../../../testkit/embedded/declaration/declaration.ts'
import { DeclarationError } from '../../../testkit/embedded/declaration/declaration-error.ts'

/** Resolves with the mistake in the file, or null. */
export async function applyDeclarationFile(
  { broker, services }: SupervisedParts,
  file: string,
  isFirstStart: boolean,
): Promise<string | null> {
  const { disk, clock } = broker.world
  try {
    // Unlike a test, nobody stops a broker right afterwards, so a majority of the replicas is enough.
    const target = { broker, services, nowMs: clock.now(), replicated: async () => {} }
    await applyDeclaration(target, readDeclaration(disk, file, []), isFirstStart)
    return null
  } catch (error) {
    if (error instanceof DeclarationError) return error.message
    throw error
  }
}
