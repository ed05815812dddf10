package health

import "time"

// No server can evaluate these checks. One that does not answer cannot say so, and a backup is
// scheduled and stored by a client.
const (
	ScrapeFailing Code = "scrape-failing"
	BackupOld     Code = "backup-old"
)

// These PromQL expressions are the parts of backup-old.
const (
	// timerBackup is the time of the last backup, as written by vega-client backup --metrics-file.
	timerBackup = `vegadb_backup_last_success_timestamp_seconds`
	// chartBackup is the same for the Helm chart, whose pods NAME-0, NAME-1… have the CronJob NAME-backup.
	chartBackup = `(kube_cronjob_status_last_successful_time and on (namespace, cronjob) ` +
		`label_replace(up{job=~"vegadb.*"}, "cronjob", "$1-backup", "pod", "(.+)-[0-9]+"))`
	// noBackup is true if there is no such time, although the servers were already monitored 30 hours
	// ago. A job that has never succeeded has no metric to compare.
	noBackup = `absent_over_time(` + timerBackup + `[30h]) ` +
		`and on () count_over_time(up{job=~"vegadb.*"}[1d] offset 30h) unless on () ` + chartBackup
)

// prometheusChecks is the part of the table whose scope is OnPrometheus. It must not be modified.
var prometheusChecks = []Check{
	{
		Code: ScrapeFailing, Severity: Critical, Scope: OnPrometheus, AlertAfter: time.Minute,
		Query:     `up{job=~"vegadb.*"} == 0 or absent(up{job=~"vegadb.*"})`,
		Condition: "Prometheus cannot read a server's metrics, or knows of no server.",
		Effect:    "The server may be down, and its other checks raise no alerts.",
		Remedy:    "Check the server's process, its admin address and Prometheus's credentials.",
	},
	{
		Code: BackupOld, Severity: Warning, Scope: OnPrometheus,
		Query:     `time() - (max by (cluster) (` + timerBackup + `) or ` + chartBackup + `) > 30 * 3600 or ` + noBackup,
		Condition: "The nightly backup has not succeeded for 30 hours.",
		Effect:    "A restore would lose more than a day of writes.",
		Remedy:    "Read the log of vega-backup.service or of the backup job, and run it again.",
	},
}
