/**
 * Stands in for the image where a test is about something else: the last stage of docker/Dockerfile, carried out on this
 * machine's programs with the build of this checkout. image.test.ts builds the real one.
 */
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, join, posix } from 'node:path'
import { Container, devices, type Image, type Mount } from './container.ts'
import { type Host, resolverFiles } from './host.ts'
import { baseImageNode } from './tools.ts'

/** An empty root directory with this machine's programs and the base image's Node. */
export function baseImage(host: Host): Image {
  const root = host.directory()
  for (const name of ['etc', 'proc', 'root', 'tmp']) mkdirSync(join(root, name))
  for (const [path, content] of Object.entries(resolverFiles)) writeFileSync(join(root, path), content)
  const system = ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc/alternatives', '/etc/ld.so.cache'].filter(
    existsSync,
  )
  const links = system.filter((path) => lstatSync(path).isSymbolicLink())
  for (const link of links) symlinkSync(readlinkSync(link), join(root, link))
  const mounts = [
    ...system.filter((path) => !links.includes(path)).map((path) => ({ source: path, target: path })),
    ...devices,
    { source: baseImageNode, target: '/usr/local' },
  ]
  const env = { PATH: '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' }
  return { root, mounts, env, workdir: '/', user: '0:0', entrypoint: [], cmd: [], healthcheck: [] }
}

export async function assembleImage(host: Host): Promise<Image> {
  const text = readFileSync('docker/Dockerfile', 'utf8')
    .replace(/^#.*\n/gm, '')
    .replaceAll('\\\n', '')
  const lastStage = text.split(/^FROM .*/m).at(-1) ?? ''
  let image = baseImage(host)
  for (const [, keyword = '', rest = ''] of lastStage.matchAll(/^(\S+) (.*)$/gm))
    image = { ...image, ...(await carryOut(host, image, keyword, rest)) }
  return image
}

/** Returns what the instruction changes. @throws for an unknown one, so that none is left out */
async function carryOut(host: Host, image: Image, keyword: string, rest: string): Promise<Partial<Image>> {
  switch (keyword) {
    case 'WORKDIR':
      mkdirSync(join(image.root, rest), { recursive: true })
      return { workdir: rest }
    case 'ENV': {
      const pairs = rest.replace(/\$(\w+)/g, (_, name: string) => image.env[name] ?? '').split(/ +/)
      return { env: { ...image.env, ...Object.fromEntries(pairs.map((pair) => pair.split(/=(.*)/, 2))) } }
    }
    case 'COPY':
      return { mounts: [...image.mounts, ...copy(image, rest.split(' '))] }
    case 'RUN':
      // The checkout's native packages are compiled for the Node that runs the tests.
      if (!rest.includes("require('lz4')")) await run(host, image, rest)
      return {}
    case 'USER':
      return { user: rest }
    case 'ENTRYPOINT':
      return { entrypoint: JSON.parse(rest) }
    case 'CMD':
      return { cmd: JSON.parse(rest) }
    case 'HEALTHCHECK':
      return { healthcheck: JSON.parse(rest.split(' CMD ')[1] ?? '') }
    case 'VOLUME':
    case 'EXPOSE':
      return {}
    default:
      throw new Error(`the test does not know the instruction ${keyword}`)
  }
}

/** Copies files of the checkout. Returns mounts of its build for the files of an earlier stage. */
function copy({ root, workdir }: Image, words: readonly string[]): Mount[] {
  const isBuilt = words[0]?.startsWith('--from=') === true
  const destination = words.at(-1) ?? ''
  return words.slice(isBuilt ? 1 : 0, -1).flatMap((word) => {
    const source = realpathSync(isBuilt ? posix.relative(workdir, word) : word)
    const name = statSync(source).isFile() && destination.endsWith('/') ? basename(source) : ''
    const target = posix.resolve(workdir, destination, name)
    if (isBuilt) return [{ source, target }]
    cpSync(source, join(root, target), { recursive: true })
    return []
  })
}

async function run(host: Host, image: Image, command: string): Promise<void> {
  const { code, output } = await new Container(host, image, { args: ['sh', '-c', command], isWritable: true })
    .ended
  if (code !== 0) throw new Error(`RUN ${command} has failed:\n${output}`)
}
