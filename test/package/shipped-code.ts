/** Follows the imports of an installed package from its entry points. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join } from 'node:path'

interface Manifest {
  readonly bin: object
  readonly exports: object
  readonly dependencies: object
  readonly optionalDependencies: object
  readonly peerDependencies: object
}

export interface ShippedCode {
  /** Files of code or types that no entry point leads to. */
  readonly unreachable: string[]
  /** The packages that reachable files load. */
  readonly packages: string[]
  /** The packages that package.json declares. */
  readonly dependencies: string[]
}

const imports =
  /(?:^(?:import|export|\})[^"'\n]*?\bfrom |^import |\b(?:import|require\d*|load\d*\.resolve|loadNative)\(\s*)["']([^"'$]+)["']/gm
/** Worker threads, the supervisor and the executable name a program relative to the bundle, or to their own file. */
const threadPrograms = /["']([\w./-]+(?:-thread|host-broker|start-script)\.[jt]s)["']/g

/** The Dockerfile runs these. */
const imagePrograms = ['docker/entrypoint.js', 'docker/healthcheck.js', 'docker/write-code-cache.js']

const pathsIn = (value: unknown): string[] =>
  typeof value === 'string' ? [value] : Object.values(value as object).flatMap(pathsIn)

export function shippedCode(directory: string): ShippedCode {
  const read = (file: string): string => readFileSync(join(directory, file), 'utf8')
  const manifest = JSON.parse(read('package.json')) as Manifest
  const page = read('build/bundle/console/index.html')
  const scripts = [...page.matchAll(/<script[^>]* src="([^"]+)"/g)].map(
    ([, src]) => `build/bundle/console/${src}`,
  )
  const reached = new Set(
    pathsIn([manifest.bin, manifest.exports, scripts, imagePrograms]).map((path) => join(path)),
  )
  const packages = new Set<string>()
  for (const file of reached) {
    // The manifest is exported too, but its scripts run only in a checkout.
    if (file === 'package.json') continue
    const text = read(file)
    for (const [, specifier = ''] of text.matchAll(imports)) {
      if (specifier.startsWith('.')) {
        const path = join(dirname(file), specifier)
        reached.add(/\.d\.m?ts$/.test(file) ? path.replace(/\.[jt]s$/, '.d.ts') : path)
      } else if (!isBuiltin(specifier)) packages.add(/^(@[^/]+\/)?[^/]+/.exec(specifier)?.[0] ?? specifier)
    }
    for (const [, program = ''] of text.matchAll(threadPrograms)) {
      const path = program.startsWith('.')
        ? join(dirname(file), program)
        : join('build/bundle', program.replace(/ts$/, 'js'))
      if (existsSync(join(directory, path))) reached.add(path)
    }
  }
  // Users run the examples themselves, and install the adapter as a package of its own.
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(
    (file) => !/^(examples|build\/kafkajs)\//.test(file),
  )
  return {
    unreachable: files.filter(
      (file) =>
        /^(?!node_modules).*\.([cm]?[jt]sx?|map)$/.test(file) && !reached.has(file.replace(/\.map$/, '')),
    ),
    packages: [...packages].sort(),
    dependencies: Object.keys({
      ...manifest.dependencies,
      ...manifest.optionalDependencies,
      ...manifest.peerDependencies,
    })
      // The name of koffi's binary is computed from the platform.
      .filter((name) => !name.startsWith('@koromix/koffi-'))
      .sort(),
  }
}
