import { Kafka, logLevel } from 'kafkajs'
import { KAFKA_BROKERS } from './config.js'

const kafka = new Kafka({ clientId: 'orders', brokers: KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })
export const producer = kafka.producer()
export const consumer = kafka.consumer({ groupId: 'shipping', sessionTimeout: 10_000 })
