// Package monitoring holds no code: Prometheus's configuration and alerts for VegaDB, a dashboard
// for Grafana, and the tests that run both against a real Prometheus (`make test-packaging`).
//
// To change the dashboard, import grafana-dashboard.json into Grafana, edit it there, and export it again.
package monitoring
