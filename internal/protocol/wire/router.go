package wire

// RouterName is the client name in the hello of a router's connections to the nodes.
const RouterName = "vega-router"

// RouterPoll is the body of ROUTER, as JSON. Nodes cannot connect to routers, so each router keeps one such
// request open at each node. The reply is a RouterCall.
type RouterPoll struct {
	// Router names one run of the router's process. Without it, the node answers immediately. With RouterID, the
	// request is then the first one of a connection, and gets the users. Otherwise another node asks which routers
	// poll this one, and the reply is a JSON list of their names.
	Router string `json:"router"`
	// RouterID is the same on all connections of the process, and UsersRevision is the newest one that it has.
	RouterID      string `json:"router_id,omitempty"`
	UsersRevision uint64 `json:"users_revision,omitempty"`
	// Leaving is set in the last poll of a router that stops.
	Leaving bool `json:"leaving,omitempty"`
	// ID and Reply answer the previous RouterCall, if that had a command.
	ID    uint64 `json:"id,omitempty"`
	Reply []byte `json:"reply,omitempty"`
}

// RouterCall is a command that a router must execute for its own clients, such as CLIENT KILL.
type RouterCall struct {
	ID    uint64   `json:"id,omitempty"`
	Args  [][]byte `json:"args,omitempty"` // none: no command has arrived in time
	Proto int      `json:"resp,omitempty"` // version of RESP for the reply
	// Version is the cluster version. Nodes of release 0.3.0 do not report it.
	Version uint8 `json:"cluster_version,omitempty"`
	// ScriptFlushes is the number of times that the cluster has executed SCRIPT FLUSH.
	ScriptFlushes uint64 `json:"script_flushes,omitempty"`
	// Users is set in the first reply of a connection, and if the node has newer users than the router.
	Users UsersUpdate `json:"users,omitzero"`
}
