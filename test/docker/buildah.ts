/** Builds docker/Dockerfile with buildah, without a network: the base images are made here, and npm reads its cache. */
import { execFile, execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { devices, type Image } from './container.ts'
import type { Host } from './host.ts'
import { baseImageNode, baseSystems } from './tools.ts'

type Buildah = (...args: readonly string[]) => Promise<string>

/** A part of what `buildah inspect` prints. */
interface ImageConfig {
  readonly Env: readonly string[]
  readonly WorkingDir: string
  readonly User: string
  readonly Entrypoint: readonly string[]
  readonly Cmd: readonly string[] | null
  readonly Healthcheck: { readonly Test: readonly string[] }
}

export async function buildImage(host: Host): Promise<Image> {
  const buildah = buildahOn(host)
  const major = outputOf(join(baseImageNode, 'bin/node'), '-p', 'process.versions.node.split(".")[0]')
  await makeBaseImage(buildah, 'full', `node:${major}`)
  await makeBaseImage(buildah, 'slim', `node:${major}-slim`)
  // The entries of npm's cache, which this checkout's `npm ci` has filled, are keyed by the address of the registry.
  const npmrc = host.file(`offline=true\nregistry=${outputOf('npm', 'config', 'get', 'registry')}\n`)
  const cache = join(outputOf('npm', 'config', 'get', 'cache'), '_cacache')
  await buildah(
    ...['build', '--pull-never', '--file=docker/Dockerfile', '--tag=lograft'],
    ...[`--volume=${npmrc}:/root/.npmrc`, `--volume=${cache}:/root/.npm/_cacache`, '.'],
  )
  const container = await buildah('from', '--pull-never', 'lograft')
  const config: ImageConfig = JSON.parse(await buildah('inspect', '--type=image', 'lograft')).Docker.config
  return {
    root: await buildah('mount', container),
    mounts: devices,
    env: Object.fromEntries(config.Env.map((pair) => pair.split(/=(.*)/, 2))),
    workdir: config.WorkingDir,
    user: config.User,
    entrypoint: config.Entrypoint,
    cmd: config.Cmd ?? [],
    healthcheck: config.Healthcheck.Test.slice(1),
  }
}

/** Its storage ends with the host. Only Docker's format has a health check, and chroot needs no container runtime. */
function buildahOn(host: Host): Buildah {
  const storage = ['--storage-driver=vfs', `--root=${host.directory()}`, `--runroot=${host.directory()}`]
  const env = {
    PATH: process.env.PATH,
    HOME: host.directory(),
    TMPDIR: host.directory(),
    BUILDAH_FORMAT: 'docker',
    BUILDAH_ISOLATION: 'chroot',
  }
  return async (...args) => {
    const { stdout } = await promisify(execFile)('buildah', [...storage, ...args], {
      env,
      maxBuffer: 2 ** 26,
    })
    return stdout.trim()
  }
}

/** Like Node's official images, it is Debian with Node in /usr/local. */
async function makeBaseImage(buildah: Buildah, system: string, name: string): Promise<void> {
  const container = await buildah('from', 'scratch')
  const root = await buildah('mount', container)
  execFileSync('cp', ['-a', `${join(baseSystems, system)}/.`, root])
  rmSync(join(root, 'usr/local'), { recursive: true })
  execFileSync('cp', ['-a', `${baseImageNode}/.`, join(root, 'usr/local')])
  await buildah(
    'config',
    '--env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    container,
  )
  await buildah('commit', '--quiet', '--rm', container, `docker.io/library/${name}`)
}

const outputOf = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim()
