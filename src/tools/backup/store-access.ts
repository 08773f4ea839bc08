/** Opens the object store that a backup refers to, with the credentials of this process. */
import { Refused } from '../../base/errors.ts'
import { Settings } from '../../config/settings.ts'
import { fileURLToPath } from '../../io/paths.ts'
import type { World } from '../../io/world.ts'
import { openObjectStore } from '../../remote/stores/open.ts'
import type { StoreAccess } from './verify-store.ts'

export interface StoreFlags {
  readonly remoteUrl?: string
  readonly remoteEndpoint?: string
}

export function storeAccess(
  world: World,
  env: NodeJS.ProcessEnv,
  { remoteUrl, remoteEndpoint }: StoreFlags,
): StoreAccess {
  const isNamed = remoteUrl !== undefined || remoteEndpoint !== undefined
  return {
    clock: world.clock,
    isRequired: isNamed,
    async open(recorded) {
      const url = remoteUrl ?? recorded.url
      if (!isNamed && recorded.endpoint === undefined && !isLocated(world, env, url))
        throw new Refused('INVALID_CONFIG', `the backup does not say which server has ${url}`)
      const settings = new Settings()
      settings.set('lograft.remote.url', url, 'flag')
      settings.set(
        'lograft.remote.endpoint',
        remoteEndpoint ?? (isS3(url) ? (recorded.endpoint ?? '') : ''),
        'flag',
      )
      return await openObjectStore(world, settings)
    },
  }
}

const isS3 = (url: string): boolean => /^s3:/i.test(url)

/** Whether a URL alone finds the store here. Amazon is not assumed, where the bucket may be somebody else's. */
function isLocated({ disk }: World, env: NodeJS.ProcessEnv, url: string): boolean {
  if (isS3(url)) return Boolean(env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL)
  try {
    return disk.stat(fileURLToPath(url)) !== null
  } catch {
    // The path is one of a different platform, or is closed to this user.
    return false
  }
}
