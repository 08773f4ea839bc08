import { messageOf } from '../../../base/errors.ts'
import { BoundedMap } from '../../../base/maps.ts'
import { loadCodec, type ValueCodec } from '../../../registry/value-codec.ts'
import type { UsableSchema } from '../scan-results.ts'

const codecsMax = 200
const codecs = new BoundedMap<string, ValueCodec | string>(codecsMax)

/** Returns the codec of a schema, or a string that says why it cannot be used. */
export async function cachedCodec({ id, fingerprint, source }: UsableSchema): Promise<ValueCodec | string> {
  const key = `${id} ${fingerprint}`
  const codec = codecs.get(key) ?? (await loadCodec(id, source).catch(messageOf))
  codecs.set(key, codec)
  return codec
}
