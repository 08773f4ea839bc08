/**
 * Starts a broker once while the image is built. A start writes V8's code cache next to the program, which the user
 * of a container may not do.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'

const dataDir = mkdtempSync('/tmp/code-cache-')
const flags = ['--data-dir', dataDir, '--port', '0', '--http-port', '0', '--json']
const broker = spawn(process.execPath, ['build/bundle/cli/lograft.js', 'start', ...flags], {
  stdio: ['ignore', 'pipe', 'inherit'],
  timeout: 300_000,
  killSignal: 'SIGKILL',
})
// The first output says that the broker is ready.
broker.stdout.once('data', () => broker.kill('SIGTERM'))
const [code] = await once(broker, 'exit')
rmSync(dataDir, { recursive: true })
process.exitCode = code ?? 1
