/** `CompressionCodecs`. The client runs the built-in codecs itself, and calls only those that the application assigns. */
import { type Codec, codecs, compress, expand } from '../../src/records/codecs.ts'

interface CodecFunctions {
  compress(encoder: { buffer: Buffer }): Promise<Buffer>
  decompress(buffer: Buffer): Promise<Buffer>
}

/** The size to which one batch may decompress. */
export const expandedBytesMax = 2 ** 30

const builtIn = codecs.map(
  (codec: Codec) => (): CodecFunctions => ({
    compress: async ({ buffer }) => compress(codec, buffer),
    decompress: async (buffer) => expand(codec, buffer, expandedBytesMax),
  }),
)

/** The codec factories, indexed by the values of `CompressionTypes`. */
export const CompressionCodecs: { [type: number]: (() => CodecFunctions) | undefined } = Object.fromEntries(
  [...builtIn.entries()].slice(1),
)

/** The factory that the application has assigned to a type, if any. */
export function customCodec(type: number): (() => CodecFunctions) | undefined {
  const factory = CompressionCodecs[type]
  return factory === builtIn[type] ? undefined : factory
}
