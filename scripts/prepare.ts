/**
 * npm runs this after `npm ci`, and when a project installs the checkout by its path or from git. It builds the package,
 * unless that has been done.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

function run(command: string): void {
  if (spawnSync(command, { shell: true, stdio: 'inherit' }).status === 0) return
  console.error(
    `lograft is not built: "${command}" has failed. Run "npm ci" in ${process.cwd()}, and try again.`,
  )
  process.exit(1)
}

// npm only links a checkout that is named by its path, and installs none of its packages. The flags override those of
// the outer installation, which the inner one inherits. The inner one runs this script again.
if (!existsSync('node_modules'))
  run('npm ci --include=dev --include=optional --global=false --location=project --engine-strict=false')
// This directory is the last that the build writes.
if (!existsSync('build/lograft-client')) run('npm run prepack')
