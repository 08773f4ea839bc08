/** The machine on which containers run: this process's own namespaces, with a bridge, a resolver and published ports. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import type { Test } from 'tap'
import { isInNamespaces } from '../nemesis/namespaces.ts'
import { Resolver } from './resolver.ts'

const gateway = '10.88.0.1'
/** A file system in memory is mounted here, which ends with the namespaces, however the test ends. */
const scratch = '/run'

/** The files by which a process resolves names: a hosts file and the test's resolver, and nothing else. */
export const resolverFiles = {
  '/etc/hosts': '127.0.0.1 localhost\n',
  '/etc/resolv.conf': `nameserver ${gateway}\n`,
  '/etc/nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns\n',
}

const ip = (...commands: string[]): void =>
  void execFileSync('ip', ['-batch', '-'], { input: commands.join('\n') })

export class Host {
  readonly resolver = new Resolver()
  readonly #endings: (() => Promise<unknown>)[] = []
  #count = 1

  /** One per test file. */
  static async open(t: Test): Promise<Host> {
    if (!isInNamespaces()) throw new Error('this would change the network and mounts of the real machine')
    const host = new Host()
    t.teardown(() => host.#close())
    // This also hides the sockets of the machine's name services, and its names of network namespaces.
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', scratch])
    for (const [path, content] of Object.entries(resolverFiles)) {
      // A link into /run leads nowhere now, and the resolver then asks 127.0.0.1.
      if (existsSync(path)) execFileSync('mount', ['--bind', host.file(content), path])
    }
    ip(
      'link set lo up',
      'link add bridge0 type bridge',
      `address add ${gateway}/24 dev bridge0`,
      'link set bridge0 up',
    )
    await host.resolver.listen('0.0.0.0')
    return host
  }

  atEnd(end: () => Promise<unknown>): void {
    this.#endings.push(end)
  }

  /** A new, empty directory. */
  directory(owner = 0): string {
    const path = join(scratch, `${this.#count++}`)
    mkdirSync(path)
    chownSync(path, owner, owner)
    return path
  }

  file(content: string): string {
    const path = join(scratch, `${this.#count++}`)
    writeFileSync(path, content)
    return path
  }

  /** The address that ends in `n`, from 2 to 254. */
  address(n: number): string {
    return `10.88.0.${n}`
  }

  /** Creates a network namespace on the bridge. Returns its path, and how to unplug it. */
  plug(address: string): { readonly path: string; unplug(): void } {
    const name = `net${this.#count++}`
    // As with Docker, the hardware address follows from the IP address, so that no ARP cache is ever wrong.
    const mac = [
      '02:42',
      ...address.split('.').map((byte) => Number(byte).toString(16).padStart(2, '0')),
    ].join(':')
    ip(
      `netns add ${name}`,
      `link add ${name} type veth peer name eth0 address ${mac} netns ${name}`,
      `link set ${name} master bridge0 up`,
    )
    const input = `link set lo up\naddress add ${address}/24 dev eth0\nlink set eth0 up`
    execFileSync('ip', ['-netns', name, '-batch', '-'], { input })
    return { path: `/run/netns/${name}`, unplug: () => ip(`link delete ${name}`, `netns delete ${name}`) }
  }

  /** Forwards a port of this machine to a container that may move, as docker-proxy does. */
  async publish(from: { host: string; port: number }, to: { name: string; port: number }): Promise<void> {
    const server = createServer((inbound) => {
      const host = this.resolver.addresses.get(to.name)
      if (host === undefined) inbound.destroy()
      else pipeline(inbound.unref(), connect({ host, port: to.port }).unref(), inbound, () => {})
    })
    await once(server.listen(from).unref(), 'listening')
  }

  async #close(): Promise<void> {
    await Promise.all(this.#endings.map((end) => end()))
  }
}
