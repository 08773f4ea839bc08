/** The client as users get it, for the benchmarks that measure the client. */
import { pathToFileURL } from 'node:url'
import type * as source from '../client/client.ts'
import { built } from '../test/support/build.ts'

export type Client = source.Client
export const { Client }: typeof source = await import(pathToFileURL(built('bundle/client/client.js')).href)
