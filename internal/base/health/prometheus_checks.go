package health

import "time"

// These checks need a view from outside, or a longer history than a server keeps.
const (
	ScrapeFailing     Code = "scrape-failing"
	BackupOld         Code = "backup-old"
	ElectionsFrequent Code = "elections-frequent"
	RaftWorkerBusy    Code = "raft-worker-busy"
	NotReady          Code = "not-ready"
)

// prometheusChecks is the part of the table whose scope is OnPrometheus. It must not be modified.
var prometheusChecks = []Check{
	{
		Code: ScrapeFailing, Severity: Critical, Scope: OnPrometheus, AlertAfter: time.Minute,
		Query:     `up{job=~"vegadb.*"} == 0`,
		Condition: "Prometheus cannot read a server's metrics.",
		Effect:    "The server may be down, and its other checks raise no alerts.",
		Remedy:    "Check the server's process, its admin address and Prometheus's credentials.",
	},
	{
		Code: BackupOld, Severity: Warning, Scope: OnPrometheus,
		Query:     `time() - max by (cluster) (vegadb_backup_last_success_timestamp_seconds) > 30 * 3600`,
		Condition: "The nightly backup has not succeeded for 30 hours.",
		Effect:    "A restore would lose more than a day of writes.",
		Remedy:    "Read the log of vega-backup.service, and run it again.",
	},
	{
		Code: ElectionsFrequent, Severity: Warning, Scope: OnPrometheus, AlertAfter: 15 * time.Minute,
		Query:     `sum by (job) (increase(vegadb_raft_elections_total[15m])) > 100`,
		Condition: "The nodes have started more than 100 elections in 15 minutes.",
		Effect:    "Requests pause during each election.",
		Remedy:    "Look for pauses of a node, and for stalls of a disk or the network.",
	},
	{
		Code: RaftWorkerBusy, Severity: Warning, Scope: OnPrometheus, AlertAfter: 10 * time.Minute,
		Query:     `rate(vegadb_raft_worker_busy_seconds_total[5m]) > 0.8`,
		Condition: "The goroutine that drives a node's Raft groups is busy more than 80% of the time.",
		Effect:    "Writes become slower as the load grows.",
		Remedy:    "Add nodes.",
	},
	{
		Code: NotReady, Severity: Critical, Scope: OnPrometheus, AlertAfter: 5 * time.Minute,
		Query:     `vegadb_ready == 0 or vegadb_router_ready == 0`,
		Condition: "A server has not been ready for five minutes.",
		Effect:    "Load balancers send it no clients.",
		Remedy:    "Read the reason at /readyz.",
	},
}
