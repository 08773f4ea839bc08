// @needs image root
// @slow runs the whole main job
// @release
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { baseImageNode } from '../docker/tools.ts'
import { notInstalled } from '../install/cache.ts'
import { runMainJob, timeout, withoutNamespaces } from './sandbox.ts'

t.setTimeout(timeout)
const NODE = join(baseImageNode, 'bin/node')
const skip = withoutNamespaces || (!existsSync(NODE) && notInstalled(NODE))

t.test('the main job under node --watch, on the newest Node', { skip, timeout }, async (t) => {
  // The watcher never exits, so the script ends at its verdict. Brokers inherit the mode through their environment.
  const script = `
    mkfifo output
    "$NODE" --watch --watch-preserve-output "$@" >output &
    sed -E '/(Completed|Failed) running/q' output`
  t.match(await runMainJob(t, script, { NODE }), /Completed running/)
})
