/**
 * The entry point of a supervisor's child. It runs from the script of `lograft start` where that exists, because chunks
 * that are loaded at their first use are gone once a different release has been installed.
 */
import { existsSync } from 'node:fs'
import { loadCachedScript } from '../../../io/code-cache.ts'
import { threadFile } from '../../../io/package-files.ts'
import type * as Program from '../program.ts'

const file = threadFile('chunks/start-script.js')
const script = existsSync(file) ? loadCachedScript<typeof Program>(file) : null
const { runAndExit } = await (script?.exports.loadSupervisedProcess() ?? import('./supervised-process.ts'))
await runAndExit()
