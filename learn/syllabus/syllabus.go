// Package syllabus lists the code that a student writes in each step of the course in the learn
// directory. The exercise command uses the list to find a step's code, and package hang uses it to
// recognize that code in the stack traces of a test that hangs.
package syllabus

// Step identifies the code that a student writes in one step of the course.
type Step struct {
	Number   int
	Folder   string // the step's directory, relative to learn
	File     string // relative to the step's directory
	Function string // the function that the student writes, or "" for the whole file
}

// Steps lists the steps that have an exercise, in course order. Step 15, a discussion of tradeoffs,
// has none.
var Steps = []Step{
	{1, "01-protocol", "protocol/frame.go", "ReadFrame"},
	{2, "02-table", "table/table.go", "Do"},
	{3, "03-server", "server/server.go", "serveConn"},
	{4, "04-client", "client/client.go", "Do"},
	{5, "05-log", "durable/durable.go", "write"},
	{6, "06-snapshot", "snapshot/file.go", "replaceFile"},
	{7, "07-ring", "placement/placement.go", "Nodes"},
	{8, "08-routing", "router/router.go", "Do"},
	{9, "09-cluster", "cluster/replica.go", "Do"},
	{10, "10-resp", "resp/codec.go", ""},
	{11, "11-election", "election/election.go", ""},
	{12, "12-replication", "replication/replication.go", ""},
	{13, "13-raft-store", "safety/safety.go", ""},
	{14, "14-gossip", "gossip/replica.go", ""},
	{16, "16-raft-snapshots", "snapshots/snapshots.go", ""},
	{17, "17-membership", "membership/membership.go", ""},
	{18, "18-shards", "shards/shards.go", ""},
	{19, "19-transactions", "txn/txn.go", ""},
}
