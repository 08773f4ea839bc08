import { Faulted } from '../../base/errors.ts'
import { WalFiles, type WalFilesOptions } from '../../log/wal/wal-files.ts'
import { DataFolderRefused } from './identity.ts'

/**
 * Any partition may have records in a lost file, so the loss concerns the whole data directory.
 * @throws DataFolderRefused when the write-ahead log is corrupt or missing; Faulted
 */
export async function openWalFiles(options: WalFilesOptions): Promise<WalFiles> {
  try {
    return await WalFiles.open(options)
  } catch (error) {
    if (error instanceof Faulted && error.door === 'bytes') throw new DataFolderRefused(error.description)
    throw error
  }
}
