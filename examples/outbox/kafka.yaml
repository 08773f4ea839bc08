topics:
  - name: orders
    partitions: 2
