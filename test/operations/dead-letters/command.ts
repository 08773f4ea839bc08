/** Runs `dead-letter replay` without a process. */
import type { Client } from '../../../client/client.ts'
import { planReplay, type ReplayOptions, replay } from '../../../src/operations/dead-letters/replay.ts'

/** Returns 'replayed' or the reason for each record. */
export async function command(client: Client, flags: ReplayOptions, topic = 'failed'): Promise<string[]> {
  const results: string[] = []
  for await (const outcomes of replay(
    client,
    await planReplay(client, topic, flags),
    new AbortController().signal,
  ))
    results.push(...outcomes.map((one) => (one.state === 'replayed' ? one.state : one.reason)))
  return results
}
