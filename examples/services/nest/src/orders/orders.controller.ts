import { Controller, Get, HttpCode, Param, Put } from '@nestjs/common'
import { OrdersService } from './orders.service'

@Controller()
export class OrdersController {
  constructor(private readonly orders: OrdersService) {}

  @Put('orders/:id')
  @HttpCode(202)
  place(@Param('id') id: string) {
    return this.orders.place(id)
  }

  @Get('shipped')
  shipped() {
    return this.orders.shipped()
  }
}
