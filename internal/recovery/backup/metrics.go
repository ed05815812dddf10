package backup

import "fmt"

// Metrics describes a complete backup in the Prometheus text format, for use with node_exporter's
// textfile collector.
func (m *Manifest) Metrics() (text []byte) {
	add := func(name, help string, value int64) {
		text = fmt.Appendf(text, "# HELP %[1]s %[2]s\n# TYPE %[1]s gauge\n%[1]s{cluster=%[3]q} %[4]d\n",
			name, help, m.ClusterID, value)
	}
	add("vegadb_backup_last_success_timestamp_seconds",
		"Start time of the latest complete backup. The backup contains every write acknowledged before this time.",
		m.Begun.Unix())
	add("vegadb_backup_duration_seconds", "Duration of this backup.", int64(m.Completed.Sub(m.Begun).Seconds()))
	add("vegadb_backup_entries", "Number of entries in this backup.", int64(m.Entries))
	add("vegadb_backup_bytes", "Size of this backup in bytes.", m.Bytes)
	return text
}
