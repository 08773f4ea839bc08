/** What Kubernetes makes of docker/kubernetes/lograft.yaml: pods with their variables, volumes, probes and DNS names. */
import { randomUUID } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { Container, type Image } from './container.ts'
import type { Host } from './host.ts'

type ValueSource = { fieldRef: { fieldPath: string } } | { secretKeyRef: { key: string } }

interface PodContainer {
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly env: readonly { name: string; value?: string; valueFrom?: ValueSource }[]
  readonly ports: readonly { name: string; containerPort: number }[]
  readonly livenessProbe: { httpGet: { path: string; port: string } }
  readonly readinessProbe: PodContainer['livenessProbe']
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[]
}

interface SetSpec {
  readonly serviceName: string
  readonly replicas: number
  readonly template: {
    metadata: { labels: Record<string, string> }
    spec: {
      containers: [PodContainer]
      securityContext: { runAsUser: number; runAsGroup: number }
      volumes: readonly { name: string; configMap?: { name: string } }[]
    }
  }
  readonly volumeClaimTemplates: readonly { metadata: { name: string } }[]
}

export interface Resource<Spec = unknown> {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: Spec
  readonly data?: Record<string, string>
}

const manifest = readFileSync('docker/kubernetes/lograft.yaml', 'utf8')
export const resources: Resource[] = parseAllDocuments(manifest).map((document) => document.toJS())
export const statefulSet = resources.find(({ kind }) => kind === 'StatefulSet') as Resource<SetSpec>

const namespace = 'streaming'
const { metadata, spec } = statefulSet
const [container] = spec.template.spec.containers
const { runAsUser, runAsGroup } = spec.template.spec.securityContext

export const dnsNameOf = (ordinal: number): string =>
  `${metadata.name}-${ordinal}.${spec.serviceName}.${namespace}.svc.cluster.local`

export class Pods {
  readonly secret = randomUUID()
  /** Replaces the values of variables in the template, for the pods that start afterwards. */
  readonly edits: Record<string, string> = {}
  readonly #host: Host
  readonly #image: Image
  readonly #secrets: string
  readonly #claims = new Map<number, string>()
  readonly #running = new Map<number, Container>()

  constructor(host: Host, image: Image) {
    this.#host = host
    this.#image = {
      ...image,
      user: `${runAsUser}:${runAsGroup}`,
      entrypoint: container.command ?? image.entrypoint,
    }
    this.#secrets = host.directory()
    // The keys of the `kubectl create secret` at the top of the manifest.
    for (const [, key = ''] of manifest.matchAll(/--from-literal=([\w-]+)=/g))
      writeFileSync(join(this.#secrets, key), this.secret)
  }

  /** Starts a pod at the address that ends in `n`. DNS does not know of it until `publish`. */
  start(ordinal: number, n: number): Container {
    const hostname = `${metadata.name}-${ordinal}`
    const fields: Record<string, string> = {
      'metadata.name': hostname,
      'metadata.namespace': namespace,
      "metadata.labels['apps.kubernetes.io/pod-index']": `${ordinal}`,
    }
    const env: Record<string, string> = {}
    const expand = (text: string) =>
      text.replace(/\$\((\w+)\)/g, (reference, name: string) => env[name] ?? reference)
    for (const { name, value = '', valueFrom } of container.env)
      env[name] =
        valueFrom === undefined
          ? expand(this.edits[name] ?? value)
          : 'fieldRef' in valueFrom
            ? (fields[valueFrom.fieldRef.fieldPath] ?? '')
            : readFileSync(join(this.#secrets, valueFrom.secretKeyRef.key), 'utf8')
    const mounts = container.volumeMounts.map(({ name, mountPath, readOnly }) => {
      const isClaim = spec.volumeClaimTemplates.some((claim) => claim.metadata.name === name)
      return {
        source: isClaim ? this.#claimOf(ordinal) : this.#volumeOf(name),
        target: mountPath,
        isWritable: readOnly !== true,
      }
    })
    const options = {
      hostname,
      address: this.#host.address(n),
      env,
      args: container.args?.map(expand),
      mounts,
    }
    const pod = new Container(this.#host, this.#image, options)
    this.#running.set(ordinal, pod)
    return pod
  }

  /** The pod that was started last with this ordinal. */
  get(ordinal: number): Container {
    const pod = this.#running.get(ordinal)
    if (pod === undefined) throw new Error(`there is no pod ${ordinal}`)
    return pod
  }

  publish(...ordinals: number[]): void {
    for (const ordinal of ordinals)
      this.#host.resolver.addresses.set(dnsNameOf(ordinal), this.get(ordinal).address)
  }

  deleteClaim(ordinal: number): void {
    this.#claims.delete(ordinal)
  }

  probe(ordinal: number, kind: 'livenessProbe' | 'readinessProbe'): Promise<number | null> {
    const { path, port } = container[kind].httpGet
    return this.get(ordinal).probe(
      path,
      container.ports.find(({ name }) => name === port)?.containerPort ?? 0,
    )
  }

  async until(kind: 'livenessProbe' | 'readinessProbe', ...ordinals: number[]): Promise<void> {
    for (const ordinal of ordinals)
      await this.get(ordinal).until(
        `its ${kind} succeeds`,
        async () => (await this.probe(ordinal, kind)) === 200,
      )
  }

  #volumeOf(name: string): string {
    const { configMap } = spec.template.spec.volumes.find((volume) => volume.name === name) ?? {}
    if (configMap === undefined) return this.#secrets
    const path = this.#host.directory()
    const { data = {} } = resources.find(({ metadata }) => metadata.name === configMap.name) ?? {}
    for (const [key, content] of Object.entries(data)) writeFileSync(join(path, key), content)
    return path
  }

  #claimOf(ordinal: number): string {
    let path = this.#claims.get(ordinal)
    if (path === undefined) {
      path = this.#host.directory(runAsUser)
      // A new ext4 volume is not empty.
      mkdirSync(join(path, 'lost+found'), { mode: 0o700 })
      this.#claims.set(ordinal, path)
    }
    return path
  }
}
