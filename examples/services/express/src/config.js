export const { DATABASE_URL, KAFKA_BROKERS = 'localhost:9092', PORT = '3000' } = process.env
