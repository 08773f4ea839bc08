/** docs/reference/events.md, generated from the event catalog. */
import { type EventSection, eventCatalog } from '../../src/base/event-catalog.ts'

export function eventsPage(): string {
  const sections = Object.entries<EventSection>(eventCatalog).map(([title, events]) => {
    const rows = Object.entries(events)
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([name, [levels, meaning, action = '']]) => `| \`${name}\` | ${levels} | ${meaning} | ${action} |`)
    return `## ${title}\n\n| event | level | meaning | action |\n|---|---|---|---|\n${rows.join('\n')}\n`
  })
  return `# Events

<!-- written by \`npm run docs\` from src/base/event-catalog.ts -->

A broker writes its events to stderr: as text on a terminal, and otherwise as one JSON object per line.

\`\`\`json
{"level":30,"time":1767225600000,"event":"peer.connected","peer":2,"msg":"connected to node 2"}
\`\`\`

- Build alerts on \`event\`, which is stable across releases. The text in \`msg\` may change.
- \`level\` is 20 for debug, 30 for info, 40 for warn and 50 for error. \`LOGRAFT_LOG_LEVEL\` sets the lowest level that is written; the default is \`info\`.
- Events that could flood the log are rate-limited. The next one that is written has the number of dropped ones in \`suppressed\`.
- \`lograft_events_total\` counts events by name ([metrics](metrics.md)). An [embedded cluster](../testing.md) passes them to \`logger\` and \`onEvent\`.

${sections.join('\n')}`
}
