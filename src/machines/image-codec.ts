/** Encodes the whole state of a machine. The first two bytes of an image are the version of its layout. */
import { Reader } from '../base/bytes.ts'
import { UpgradeRequired } from '../base/errors.ts'
import type { Shape } from '../protocol/field.ts'
import type { Decoded, Layout } from '../protocol/notation.ts'
import { toBytes } from './change-codec.ts'

/** @param version the newest one of the layout, unless an older release must be able to read the image */
export function encodeImage(layout: Layout<Shape>, state: unknown, version = layout.max): Buffer {
  return Buffer.concat([Buffer.from([0, version]), toBytes(layout, state, version)])
}

/**
 * @param machine its name, for the error
 * @throws UpgradeRequired when a newer release wrote the image
 */
export function decodeImage<S extends Shape>(layout: Layout<S>, machine: string, image: Buffer): Decoded<S> {
  const version = imageVersion(layout, machine, image)
  const reader = new Reader(image.subarray(2))
  const state = layout.decode(reader, version)
  reader.expectEnd(`${machine} image`)
  return state
}

/** @throws as `decodeImage` */
export function imageVersion(layout: Layout<Shape>, machine: string, image: Buffer): number {
  const version = new Reader(image).uint16('version')
  if (version > layout.max) {
    throw new UpgradeRequired(`a ${machine} image of version ${version}`)
  }
  return version
}
