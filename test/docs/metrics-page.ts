/** docs/reference/metrics.md, generated from the declarations of the metrics. */
import { groupSeriesMax } from '../../src/http/metrics/group-metrics.ts'
import { hostMetrics } from '../../src/http/metrics/host-metrics.ts'
import { otherLabel } from '../../src/http/metrics/metric.ts'
import { metricSections } from '../../src/http/metrics/metrics.ts'
import { labelledTopicsMax } from '../../src/http/metrics/topic-metrics.ts'

export function metricsPage(): string {
  const sections = Object.entries({ ...metricSections, 'Several brokers on a host': hostMetrics }).map(
    ([title, metrics]) => {
      const rows = metrics.map(
        ({ name, type, labels, help }) =>
          `| \`${name}\` | ${type} | ${labels.map((label) => `\`${label}\``).join(', ')} | ${help} |`,
      )
      return `## ${title}\n\n| metric | type | labels | meaning |\n|---|---|---|---|\n${rows.join('\n')}\n`
    },
  )
  return `# Metrics

<!-- written by \`npm run docs\` from src/http/metrics; a test compares them -->

\`GET /metrics\` on the [HTTP port](../http.md) returns the metrics of one broker in Prometheus' text format. Scrape every broker.
[\`docker/monitoring\`](../../docker/monitoring) has alert rules and a Grafana dashboard; both expect the job to be named \`lograft\`.

- With [\`--brokers\`](../deployment.md#several-cores), one scrape covers all brokers of the host, and every sample has the label \`broker\`.
- Counters start at 0 with the broker. Elections, reassignments and retention do not change them.
- A broker labels up to ${labelledTopicsMax} of its topics, and sums the rest as \`topic="${otherLabel}"\`.
- A group is reported by its coordinator. Of more than ${groupSeriesMax.toLocaleString('en-US')} pairs of a group and a topic, those with the smallest lag are
  summed as \`group="${otherLabel}"\`. Members and epochs are shown for as many groups, the largest first.
- In a label, a control character other than the line feed is spelt out, as in \`\\u001b\`.

${sections.join('\n')}`
}
