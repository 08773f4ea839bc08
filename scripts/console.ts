/** Bundles the console, whose JSX neither Node nor a browser runs. */
import { basename } from 'node:path'
import { buildSync, type Metafile } from 'esbuild'
import { root } from './packages.ts'

/** Returns the content of each file by its name. Nothing is written. */
export function bundleConsole(): { files: Map<string, Buffer>; metafile: Metafile } {
  const { outputFiles, metafile } = buildSync({
    absWorkingDir: root,
    entryPoints: ['app.tsx', 'index.html', 'style.css'].map((name) => `src/console/${name}`),
    outdir: 'build/bundle/console',
    write: false,
    loader: { '.html': 'copy', '.woff2': 'file' },
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    metafile: true,
    logLevel: 'warning',
  })
  const files = new Map(outputFiles.map(({ path, contents }) => [basename(path), Buffer.from(contents)]))
  return { files, metafile }
}
