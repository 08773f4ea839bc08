import { Faulted } from '../base/errors.ts'
import type { World } from './world.ts'

const retryMs = 20
const triesMax = 500

/**
 * Renames a directory. On Windows that has to wait until its files are closed, and a file is closed only after the
 * reads that were in progress.
 * @throws Faulted, with EBUSY after ten seconds
 */
export async function moveFolder(
  { disk, clock }: Pick<World, 'disk' | 'clock'>,
  from: string,
  to: string,
): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      return disk.rename(from, to)
    } catch (error) {
      const code = error instanceof Faulted && (error.cause as NodeJS.ErrnoException | undefined)?.code
      if (code !== 'EBUSY' || tries === triesMax) throw error
      await new Promise<void>((resolve) => clock.setTimer(retryMs, resolve))
    }
  }
}
