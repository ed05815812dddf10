package changelog

// StandbyKey is the key in database 0 under which a standby, a cluster that follows the change log
// of a source cluster, stores its state as JSON (see package standby). The "complete_ms" field is
// the time, on the source's clock, up to which the standby has received every write.
const StandbyKey = "vegadb:standby"
