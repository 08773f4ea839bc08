import { Column, CreateDateColumn, Entity, PrimaryGeneratedColumn } from 'typeorm'

@Entity('orders')
export class Order {
  @PrimaryGeneratedColumn('uuid')
  uuid: string

  @Column({ unique: true })
  id: string

  @Column({ default: false })
  isShipped: boolean

  @CreateDateColumn()
  placedAt: Date
}
