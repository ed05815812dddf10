package health

import "time"

// No server can evaluate these checks. One that does not answer cannot say so, and a backup is
// scheduled and stored by a client.
const (
	ScrapeFailing Code = "scrape-failing"
	BackupOld     Code = "backup-old"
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
}
