apiVersion: 1
providers:
  - name: lograft
    type: file
    options:
      path: /etc/grafana/dashboards
