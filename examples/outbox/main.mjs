// Runs the service as an ordinary process.
import { startService } from './service.mjs'

const { env } = process

await startService({
  host: env.HOST ?? 'localhost',
  port: Number(env.PORT ?? 3000),
  brokers: (env.KAFKA_BROKERS ?? 'localhost:9092').split(','),
  database: { connectionString: env.DATABASE_URL },
  paymentsUrl: env.PAYMENTS_URL ?? 'http://localhost:4000',
  logger: true,
})
