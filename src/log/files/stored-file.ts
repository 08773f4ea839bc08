/** Files whose content a running broker also has in memory, so that the scrubber can store them again. */
import type { OnLogEvent } from '../events.ts'
import { parentOf } from './names.ts'

export function reportRewritten(onEvent: OnLogEvent, path: string): void {
  const message = `${path} was damaged, and this broker has stored it again. Nothing was lost. Check the disk`
  onEvent({ level: 'warn', event: 'log.file.rewritten', message, folder: parentOf(path), file: path })
}
