/** The version of the running code. package.json may differ: an upgrade replaces it before the broker restarts. */
export const releaseVersion = '0.11.0'
