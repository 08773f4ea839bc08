// @needs root
// @slow runs the whole main job
// @release
import t from 'tap'
import { runMainJob, timeout, withoutNamespaces } from './sandbox.ts'

t.setTimeout(timeout)

t.test('the main job under node --watch', { skip: withoutNamespaces, timeout }, async (t) => {
  // The watcher never exits, so the script ends at its verdict. Brokers inherit the mode through their environment.
  const script = `
    mkfifo output
    "$NODE" --watch --watch-preserve-output "$@" >output &
    sed -E '/(Completed|Failed) running/q' output`
  t.match(await runMainJob(t, script, { NODE: process.execPath }), /Completed running/)
})
