// Package monitoring contains a Prometheus configuration, alerting rules and a Grafana dashboard
// for VegaDB. Its only Go code is tests, which check these files against a real Prometheus server.
// Run them with `make test-packaging`.
//
// To change the dashboard, import grafana-dashboard.json into Grafana, edit it there, and export it
// again.
package monitoring
