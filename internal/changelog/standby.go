package changelog

// StandbyKey has the state of a standby, in database 0: see package standby. Its value is JSON. The field
// complete_ms is the time of the source up to which the standby has all writes.
const StandbyKey = "vegadb:standby"
