/** Opens the object store that a backup refers to, with the credentials of this process. */
import { Refused } from '../../base/errors.ts'
import { Settings } from '../../config/settings.ts'
import type { ObjectStore } from '../../io/object-store.ts'
import { fileURLToPath } from '../../io/paths.ts'
import type { World } from '../../io/world.ts'
import { openObjectStore } from '../../remote/stores/open.ts'
import type { StoreAccess } from './verify-store.ts'

export interface StoreFlags {
  readonly remoteUrl?: string
  readonly remoteEndpoint?: string
}

const loopbackEndpoint = /^https?:\/\/(localhost|127(\.\d+){3}|\[::1\])(:\d+)?\/?$/i

/**
 * A request carries the key id, the session token and a signature. A backup may come from anywhere, so the S3 server
 * that it names is used only if that is Amazon's or on this machine. Any other one is for the user to name.
 */
export function storeAccess(world: World, { remoteUrl, remoteEndpoint }: StoreFlags): StoreAccess {
  return {
    clock: world.clock,
    isRequired: remoteUrl !== undefined || remoteEndpoint !== undefined,
    async open(recorded) {
      const url = remoteUrl ?? recorded.url
      if (remoteEndpoint !== undefined) return await openAt(world, url, remoteEndpoint)
      // A backup of release 0.4 has no endpoint, and at Amazon the bucket may be somebody else's.
      const endpoint = recorded.endpoint ?? (remoteUrl === undefined ? null : '')
      if (!/^s3:/i.test(url)) {
        if (endpoint !== null || exists(world, url)) return await openAt(world, url)
        throw new Refused('INVALID_CONFIG', `${url} is not on this machine`)
      }
      if (endpoint !== null && loopbackEndpoint.test(endpoint)) return await openAt(world, url, endpoint)
      const configured = await openAt(world, url)
      if (endpoint === '' || configured.endpoint !== undefined) return configured
      configured.close()
      throw new Refused(
        'INVALID_CONFIG',
        endpoint === null
          ? `the backup does not say which server has ${url}`
          : `the backup names the server ${JSON.stringify(endpoint)}, which gets your credentials only if you confirm it with --remote-endpoint`,
      )
    },
  }
}

/** Without an endpoint, that of AWS's variables and files applies. @throws Refused */
function openAt(world: World, url: string, endpoint = ''): Promise<ObjectStore> {
  const settings = new Settings()
  settings.set('lograft.remote.url', url, 'flag')
  settings.set('lograft.remote.endpoint', endpoint, 'flag')
  return openObjectStore(world, settings)
}

function exists({ disk }: World, url: string): boolean {
  try {
    return disk.stat(fileURLToPath(url)) !== null
  } catch {
    // The path belongs to a different platform, or this user may not read it.
    return false
  }
}
