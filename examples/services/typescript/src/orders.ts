export enum Status {
  Shipped = 'shipped',
}

/** Each life builds this view again from the topic. */
export class Orders {
  constructor(private readonly statuses = new Map<string, Status>()) {}

  ship(id: string): void {
    this.statuses.set(id, Status.Shipped)
  }

  get shipped(): string[] {
    return [...this.statuses.keys()].sort()
  }
}
