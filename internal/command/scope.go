package command

// Scope describes what a keyless command operates on. It matters to clients whose connection pool
// is spread over several nodes and routers. A command with keys has no Scope, because its keys
// determine where it runs.
type Scope string

// These are the possible values of Scope.
const (
	// ScopeConnection commands, such as SELECT and ECHO, affect only their own connection or return
	// the same reply everywhere.
	ScopeConnection Scope = "connection"
	// ScopeNode commands, such as INFO and SLOWLOG, apply to the node or router that the client is
	// connected to.
	ScopeNode Scope = "node"
	// ScopeCluster commands have the same effect and reply on every node and router, either because
	// their state is replicated (DBSIZE, ACL SETUSER) or because the server broadcasts them (CLIENT
	// KILL).
	ScopeCluster Scope = "cluster"
)
