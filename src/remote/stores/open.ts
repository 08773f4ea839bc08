/** Opens the object store that the settings name. */
import { messageOf } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { invalidSetting } from '../../config/values.ts'
import { lazyModule } from '../../io/lazy-module.ts'
import type { ObjectStore } from '../../io/object-store.ts'
import { fileURLToPath } from '../../io/paths.ts'
import type { World } from '../../io/world.ts'
import { DirectoryStore } from './directory-store.ts'
import { StoreSession } from './store-session.ts'
import { ThreadedDirectoryStore } from './threaded-directory-store.ts'

const loadS3 = lazyModule(() => import('./s3/open-s3.ts'))
const s3Settings = [
  'lograft.remote.endpoint',
  'lograft.remote.encryption',
  'lograft.remote.encryption.kms.id',
] as const

/**
 * Makes no request. The caller closes the store, which leaves a `world.objectStore` open for others.
 * @throws Refused INVALID_CONFIG
 */
export async function openObjectStore(world: World, settings: Settings): Promise<ObjectStore> {
  if (world.objectStore !== undefined) return new StoreSession(world.objectStore, world.clock)
  const url = settings.get('lograft.remote.url').replace(/(?<=[^/])\/+$/, '')
  if (url === '') {
    throw invalidSetting(
      'lograft.remote.url',
      'is needed with remote.log.storage.system.enable=true: set it to s3://BUCKET/PREFIX or file:///DIRECTORY',
    )
  }
  if (/^s3:/i.test(url)) {
    const encryption = {
      algorithm: settings.get('lograft.remote.encryption'),
      kmsKeyId: settings.get('lograft.remote.encryption.kms.id'),
    }
    return (await loadS3()).openS3Store(world, url, settings.get('lograft.remote.endpoint'), {
      encryption,
    })
  }
  const misplaced = s3Settings.find((name) => settings.get(name) !== '')
  if (misplaced !== undefined) throw invalidSetting(misplaced, `is for S3, but the store is ${url}`)
  const root = directoryOf(url)
  if (world.threads === undefined) return new StoreSession(new DirectoryStore(world, url, root), world.clock)
  const store = new ThreadedDirectoryStore(world, world.threads, url, root)
  return new StoreSession(store, world.clock, () => store.close())
}

function directoryOf(url: string): string {
  try {
    return fileURLToPath(url)
  } catch (error) {
    throw invalidSetting(
      'lograft.remote.url',
      `must be file:// and an absolute path, such as file:///srv/tier (on Windows, file:///C:/tier), not '${url}': ${messageOf(error)}`,
    )
  }
}
