package command

// Scope says what a command without keys is about, when a pool's connections reach different nodes and
// routers. A command with keys has none: its keys decide where it runs.
type Scope string

// The scopes.
const (
	// ScopeConnection commands concern only their own connection, or have the same reply everywhere: SELECT, ECHO.
	ScopeConnection Scope = "connection"
	// ScopeNode commands concern the node or router that the client is connected to: INFO, SLOWLOG.
	ScopeNode Scope = "node"
	// ScopeCluster commands have the same effect and reply at every node and router. Either their state is
	// replicated (DBSIZE, ACL SETUSER), or the server broadcasts them (CLIENT KILL).
	ScopeCluster Scope = "cluster"
)
