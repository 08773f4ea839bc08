/**
 * The last step of `npm run build`. Loading tap's several hundred modules takes longer than most test files run, so they
 * are bundled into one file. Node finds it first, because build/node_modules is closer to the compiled tests.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { root } from './tiers.ts'

const folder = join(root, 'build/node_modules/tap')
buildSync({
  stdin: { contents: "export * from 'tap'; export { default } from 'tap'", resolveDir: root },
  outfile: join(folder, 'index.js'),
  bundle: true,
  format: 'esm',
  platform: 'node',
  // Some of tap's dependencies are CommonJS.
  banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url)" },
})
writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module', exports: './index.js' }))
