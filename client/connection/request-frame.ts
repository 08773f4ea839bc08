import { Writer } from '../../src/base/writer.ts'
import { encodeRequestHeader } from '../../src/protocol/header.ts'
import type { AnyApi } from '../../src/protocol/notation.ts'

/** Encodes a request with its size and header. */
export function requestFrame(
  api: AnyApi,
  request: never,
  header: { apiVersion: number; correlationId: number; clientId: string },
): readonly Buffer[] {
  const writer = new Writer()
  writer.int32(0)
  encodeRequestHeader(writer, { apiKey: api.key, ...header }, api.requestHeaderVersion(header.apiVersion))
  api.encodeRequest(writer, request, header.apiVersion)
  writer.patchInt32(0, writer.size - 4)
  return writer.finish()
}
