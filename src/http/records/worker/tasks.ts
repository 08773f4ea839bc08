export { copy, locateOriginal } from './copy.ts'
export { encode } from './encode.ts'
export { sample } from './sample.ts'
export { scan } from './scan.ts'
