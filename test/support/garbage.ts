import { parentOf } from '../../src/log/files/names.ts'

/** Whether a message refuses a log for bad bytes above its recovery point, in a file that a power loss has garbled. */
export function isAboutGarbage(garbledFiles: ReadonlySet<string>, message: string): boolean {
  const isNamed = (path: string) => message.includes(`open log ${parentOf(path)}: ${path} at `)
  return [...garbledFiles].some(isNamed) && !message.includes('below the durable end')
}
