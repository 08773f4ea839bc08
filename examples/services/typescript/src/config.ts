import { z } from 'zod'

export const config = z
  .object({ KAFKA_BROKERS: z.string().default('localhost:9092'), PORT: z.coerce.number().default(3000) })
  .parse(process.env)
