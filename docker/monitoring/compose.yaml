# Adds Prometheus (localhost:9090) and Grafana (localhost:3000) to the cluster of ../compose.yaml. In the folder above:
#
#   docker compose -f compose.yaml -f monitoring/compose.yaml up -d --build
#
# Compose resolves the paths below from the first file's folder.

services:
  prometheus:
    image: prom/prometheus:v2.53.4
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:11.6.0
    depends_on: [prometheus]
    ports: ["127.0.0.1:3000:3000"]
    environment:
      # Anyone who can reach the port can view the dashboards without logging in.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/highwater.json
    volumes:
      - ./monitoring/grafana/datasources.yml:/etc/grafana/provisioning/datasources/highwater.yml:ro
      - ./monitoring/grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/highwater.yml:ro
      - ./monitoring/dashboard.json:/etc/grafana/dashboards/highwater.json:ro

volumes:
  prometheus: {}
