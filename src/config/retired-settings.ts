/**
 * Settings that the manual of the last release shows, and that no longer have an effect. They are accepted with any
 * value, so that an upgrade does not stop a broker, which reports them once (`Settings.takeIgnored`).
 */
export const retiredSettings: ReadonlySet<string> = new Set(['lograft.upgrade.auto.finalize'])
