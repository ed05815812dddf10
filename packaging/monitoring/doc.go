// Package monitoring contains a Prometheus configuration, alerting rules and a Grafana dashboard
// for VegaDB. Its only Go code is a test that checks these files against a real Prometheus server.
// Run it with `make test-packaging`.
//
// To change the dashboard, import grafana-dashboard.json into Grafana, edit it there, and export it
// again.
package monitoring
