/** Modules that are loaded at their first use, so that they do not slow down the start. */
const loaders = new Set<() => Promise<unknown>>()

/**
 * Returns a function that imports the module once. A failure is not kept, because its cause may pass, as a shortage of
 * file descriptors does. Call this at the top level of a module.
 *
 * The script of `lograft start` runs each of our modules only once, even if it throws. So a caller that retries must
 * load the module's libraries first.
 */
export function lazyModule<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loading: Promise<Module> | null = null
  const loader = (): Promise<Module> =>
    (loading ??= load().catch((error: unknown) => {
      loading = null
      throw error
    }))
  loaders.add(loader)
  return loader
}

/**
 * Loads all lazy modules, and those that they declare in turn. A simulation does that first: under a loader such as
 * tsx every `import()` waits for the event loop, which does not turn during a seed.
 */
export async function loadLazyModules(): Promise<void> {
  for (const load of loaders) await load()
}
