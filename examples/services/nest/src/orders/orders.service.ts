import { Injectable, OnModuleDestroy, OnModuleInit } from '@nestjs/common'
import { ConfigService } from '@nestjs/config'
import { InjectRepository } from '@nestjs/typeorm'
import { Consumer, Kafka, logLevel, Producer } from 'kafkajs'
import { Repository } from 'typeorm'
import { Order } from './order.entity'

@Injectable()
export class OrdersService implements OnModuleInit, OnModuleDestroy {
  private readonly producer: Producer
  private readonly consumer: Consumer

  constructor(
    @InjectRepository(Order) private readonly orders: Repository<Order>,
    config: ConfigService,
  ) {
    const brokers = config.get('KAFKA_BROKERS', 'localhost:9092').split(',')
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
    this.producer = kafka.producer()
    this.consumer = kafka.consumer({ groupId: 'shipping', sessionTimeout: 10_000 })
  }

  async onModuleInit() {
    await Promise.all([this.producer.connect(), this.consumer.connect()])
    await this.consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await this.consumer.run({
      eachMessage: async ({ message }) => {
        await this.orders.update({ uuid: String(message.value) }, { isShipped: true })
      },
    })
  }

  async onModuleDestroy() {
    await Promise.all([this.consumer.disconnect(), this.producer.disconnect()])
  }

  async place(id: string) {
    await this.orders.createQueryBuilder().insert().values({ id }).orIgnore().execute()
    const { uuid } = await this.orders.findOneByOrFail({ id })
    await this.producer.send({ topic: 'orders', messages: [{ key: id, value: uuid }] })
  }

  async shipped() {
    const orders = await this.orders.find({ where: { isShipped: true }, order: { id: 'ASC' } })
    return orders.map(({ id }) => id)
  }
}
