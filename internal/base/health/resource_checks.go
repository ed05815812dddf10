package health

import "time"

// These checks report resources that are running out, certificates, and problems that matter only if
// they last. Each server evaluates them for itself.
const (
	MemoryLow           Code = "memory-low"
	DiskSpaceLow        Code = "disk-space-low"
	DisksSlow           Code = "disks-slow"
	ConnectionsRejected Code = "connections-rejected"
	ConnectionsLow      Code = "connections-low"
	CertificateExpired  Code = "certificate-expired"
	CertificateExpiring Code = "certificate-expiring"
	ElectionsFrequent   Code = "elections-frequent"
	RaftWorkerBusy      Code = "raft-worker-busy"
	NotReady            Code = "not-ready"
)

// resourceChecks is a part of the table whose scope is OnServer. It must not be modified.
var resourceChecks = []Check{
	{
		Code: MemoryLow, Severity: Warning, Delay: briefly, AlertAfter: 5 * time.Minute,
		Condition: "Data that cannot be evicted uses 90% of a node's memory limit.",
		Effect:    "Writes will fail with OOM once the limit is reached.",
		Remedy:    "Raise memory-limit, set an eviction policy, or delete keys.",
	},
	{
		Code: DiskSpaceLow, Severity: Warning, Delay: briefly, AlertAfter: 5 * time.Minute,
		Condition: "The volume that holds a node's data directory has little free space, or few free inodes.",
		Effect:    "Undo may reach back less far, and writes will fail once the volume is full.",
		Remedy:    "Free up space or inodes on the volume, or enlarge it.",
	},
	{
		Code: DisksSlow, Severity: Warning, Delay: briefly, AlertAfter: 5 * time.Minute,
		Condition: "A node's disk takes 100 ms or more per sync, and no peer has a much faster one.",
		Effect:    "Every write takes at least that long.",
		Remedy:    "Find out what else is using the disks, or move the data to faster ones.",
	},
	{
		Code: ConnectionsRejected, Severity: Critical,
		Condition: "A server has rejected connections in the last 10 seconds because it had too many.",
		Effect:    "New clients cannot connect to that server whenever it is at the limit.",
		Remedy:    "Find the application that holds the connections, or raise the limit.",
	},
	{
		Code: ConnectionsLow, Severity: Warning, Delay: briefly, AlertAfter: 5 * time.Minute,
		Condition: "A server uses 90% of the connections that it allows.",
		Effect:    "New clients will be rejected once the limit is reached.",
		Remedy:    "Find the application that holds the connections, or raise the limit.",
	},
	{
		Code: CertificateExpired, Severity: Critical,
		Condition: "A certificate or a CA that a server uses has expired.",
		Effect:    "Existing connections keep working, but new ones fail.",
		Remedy:    "Replace the file, which the server reloads within 10 seconds. Do not restart it first.",
	},
	{
		Code: CertificateExpiring, Severity: Warning,
		Condition: "A certificate or a CA that a server uses expires within 14 days.",
		Effect:    "New connections will fail once it has expired.",
		Remedy:    "Replace the file, which the server reloads within 10 seconds.",
	},
	{
		Code: ElectionsFrequent, Severity: Warning, Delay: 10 * time.Minute,
		Condition: "A node has kept losing contact with leaders and starting elections for ten minutes.",
		Effect:    "Requests pause during each election.",
		Remedy:    "Look for pauses of a node, and for stalls of a disk or the network.",
	},
	{
		Code: RaftWorkerBusy, Severity: Warning, Delay: 10 * time.Minute,
		Condition: "The goroutine that drives a node's Raft groups has been over 80% busy for ten minutes.",
		Effect:    "Writes become slower as the load grows.",
		Remedy:    "Add nodes.",
	},
	{
		Code: NotReady, Severity: Critical, Delay: 5 * time.Minute,
		Condition: "A node has not been ready for five minutes.",
		Effect:    "Load balancers send it no clients.",
		Remedy:    "Read the reason at /readyz.",
	},
}
