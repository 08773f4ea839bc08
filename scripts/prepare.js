/**
 * Builds the packages after `npm ci` or `npm install` in a checkout. That includes the temporary clone from which npm
 * installs a git URL.
 *
 * The hook is `postprepare`, which npm runs only for the root project. A `prepare` script would count as an install
 * script of the tarball, which npm 11 warns of and npm 12 blocks. This file is JavaScript, so that a Node which cannot
 * run TypeScript still gets to the message.
 */
import { spawnSync } from 'node:child_process'

if (Number.parseInt(process.versions.node, 10) < 26) {
  console.error(`lograft needs Node 26 or newer, but this is Node ${process.versions.node}.`)
  process.exit(1)
}
if (spawnSync('npm run prepack', { shell: true, stdio: 'inherit' }).status !== 0) {
  console.error(
    'lograft is not built. The build needs the development dependencies: run "npm ci --include=dev".',
  )
  process.exit(1)
}
