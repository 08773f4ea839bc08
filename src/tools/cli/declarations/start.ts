/** Declares `lograft start`. */
import type { Command } from 'commander'
import * as values from '../option-values.ts'

export interface Hooks {
  /** Called when the broker of `lograft start` serves, just before it reports that. */
  readonly onStarted?: (() => void) | undefined
}

export function addStart(root: Command, version: string, { onStarted }: Hooks): void {
  root
    .command('start')
    .description('Start a broker. By default it listens on 127.0.0.1:9092 and stores data in ./data.')
    .option('--config <FILE>', "settings in Kafka's server.properties format")
    .option('--kafka-env', "read the KAFKA_* variables of Kafka's container images")
    .option(
      '--brokers <N|auto>',
      'run N brokers as one service, to use N cores; auto: one for each core (default: 1)',
      values.parseBrokerCount,
    )
    .option(
      '--node-id <ID>',
      'the id of this broker in its cluster (default: 1)',
      values.integer('A node id', 0, values.int32Max),
    )
    .option('--data-dir <DIR>', 'the directory for all data (default: ./data)', values.parseDirectoryPath)
    .option('--host <HOST>', 'the address to listen on (default: 127.0.0.1)', values.parseHost)
    .option(
      '--port <PORT>',
      'the port for Kafka clients, 0 for any free port (default: 9092)',
      values.parsePort,
    )
    .option(
      '--advertised <HOST:PORT>',
      'the address that clients connect to (default: --host and --port)',
      values.parseHostPort,
    )
    .option(
      '--peer-port <PORT>',
      'the port for other brokers, 0 for any free port (default in a cluster: 9093)',
      values.parsePort,
    )
    .option(
      '--voters <ID@HOST:PORT,...>',
      'the controllers of the cluster, the same for every broker (default: this broker alone)',
      values.parseVoters,
    )
    .option(
      '--join <HOST:PORT,...>',
      'join the cluster of the broker with this peer port, instead of --voters',
      values.parseHostPorts,
    )
    .option('--http-port <PORT>', 'the port for HTTP (default: 8081)', values.parsePort)
    .option('--no-http', 'do not serve HTTP')
    .option('--set <NAME=VALUE>', 'change a setting; may be repeated', values.collectNameValue)
    .option('--json', 'print one line of JSON when the broker is ready')
    .option(
      '--permanent-exit-code <N>',
      'the exit code after a failure that no restart resolves, such as a refused data directory (default: 1)',
      values.integer('An exit code', 1, 125),
    )
    .addHelpText(
      'after',
      `
Settings come from --config, then from the environment (LOGRAFT_LOG_SEGMENT_BYTES sets
log.segment.bytes), then from KAFKA_* variables with --kafka-env or LOGRAFT_KAFKA_ENV=true, then
from --set. Later ones take precedence. LOGRAFT_LOG_LEVEL is debug, info, warn or error. SIGTERM,
SIGINT and SIGHUP stop the broker within 10 seconds, unless controlled.shutdown.timeout.ms is raised.
A second signal ends it immediately.

--host, --port and --advertised override the primary listener: the first PLAINTEXT one, or else the
first. --host also applies to listeners with an empty host, and to the ports for brokers and HTTP.
With several listeners of which none is PLAINTEXT, --port and --advertised are refused.

The port for brokers listens on --host, or else the host of the controller listener, or else that of
the primary listener. A PLAINTEXT controller listener without a host takes the primary listener's,
unless that is on loopback and the other brokers are not. Its port is --peer-port, or else the
broker's own in --voters, or else that of the controller listener, or else 9093.

With --brokers or the setting lograft.brokers, the other flags describe the first broker. The
further ones take its id plus 1000, 2000 and so on, the ports after its own, and directories below
DIR/brokers. They share one HTTP port, and a broker that crashes is restarted.`,
    )
    .action(async (options) => (await import('../commands/start.ts')).runStart(options, version, onStarted))
}
