import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

/** Imports a file of src/console. The console has JSX and the types of a browser, so a test cannot import it directly. */
export async function importConsole<Module>(path: string): Promise<Module> {
  const source = fileURLToPath(new URL(`../../src/console/${path}`, import.meta.url))
  const { outputFiles } = await build({ entryPoints: [source], bundle: true, format: 'esm', write: false })
  return (await import(`data:text/javascript,${encodeURIComponent(outputFiles[0]?.text ?? '')}`)) as Module
}
