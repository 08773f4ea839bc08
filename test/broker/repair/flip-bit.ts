import type { SimulatedCluster } from '../../support/simulated-cluster.ts'

/** Damages the first batch that contains `value` on broker `id`, or the first such file with another suffix. */
export function flipBit(
  cluster: SimulatedCluster,
  id: number,
  directory: string,
  value: string,
  suffix = '.log',
): void {
  const { disk, dataDir } = cluster.machine(id)
  const [path] = [...cluster.files(id)].find(
    ([name, bytes]) => name.startsWith(directory) && name.endsWith(suffix) && bytes?.includes(value),
  )!
  disk.damage(`${dataDir}/${path}`, (bytes) => {
    bytes[bytes.indexOf(value)]! ^= 1
    return bytes
  })
}
