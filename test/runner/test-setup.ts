/** Prepares a process that the runner has started, before it loads a test. */

// A runner that was killed cannot end its tests, which would compete with the resumed run. Each leads a process group.
process.once('disconnect', () =>
  process.kill(process.platform === 'win32' ? process.pid : -process.pid, 'SIGKILL'),
)
process.channel?.unref()
