package wire

// Top is the JSON reply to the administrative operation AdminTop. It describes what clients have
// asked of the cluster in the last few seconds. Each request counts once, on the node or router that
// its client is connected to. The lists of clients, commands and keys begin with the busiest.
type Top struct {
	Servers  []TopServer  `json:"servers"`
	Clients  []TopClient  `json:"clients"`
	Commands []TopCommand `json:"commands"`
	Keys     []TopKey     `json:"keys"`
	// MoreClients is set if there were too many clients to list. Servers includes their load.
	MoreClients bool `json:"more_clients,omitempty"`
	// ClientsHidden and KeysHidden say why the list is withheld from this user, if it is.
	ClientsHidden string `json:"clients_hidden,omitempty"`
	KeysHidden    string `json:"keys_hidden,omitempty"`
}

// TopServer is the load that a node or router receives from its own clients.
type TopServer struct {
	Name   string `json:"name"`
	Router bool   `json:"router,omitempty"`
	// Unknown says why there are no figures for the server, if there are none.
	Unknown string `json:"unknown,omitempty"`
	// Seconds is the length of the period that the figures cover.
	Seconds float64 `json:"seconds,omitempty"`
	Load
	Traffic
}

// ClientGroup identifies the connections that Top lists as one client. Text that is not printable
// is quoted.
type ClientGroup struct {
	Name string `json:"name"` // empty if the client has not set one
	User string `json:"user"` // empty if the client has not logged in
	Host string `json:"host"`
}

// TopClient is the load of one client.
type TopClient struct {
	ClientGroup
	Servers []string `json:"servers"` // names of the servers that it uses
	Load
	Traffic
}

// TopCommand is the load of one command or native operation.
type TopCommand struct {
	Name string `json:"name"`
	Load
}

// TopKey is the estimated load on one key.
type TopKey struct {
	Name   string  `json:"name"`   // display name, such as "3 › user:1" for user:1 in database 3
	Stored []byte  `json:"stored"` // stored key, including its database prefix
	Reads  float64 `json:"reads_per_second"`
	Writes float64 `json:"writes_per_second"`
}

// Load holds the rates and latency of requests.
type Load struct {
	Calls  float64 `json:"calls_per_second"`
	Errors float64 `json:"errors_per_second"` // includes rejected requests, which are not calls
	// Timed counts the calls that Latency is the mean of. It excludes calls that blocked on purpose,
	// and the commands inside a transaction.
	Timed      float64 `json:"timed_per_second"`
	Latency    float64 `json:"latency_seconds"`
	MaxLatency float64 `json:"max_latency_seconds"`
}

// Traffic holds the throughput and backlogs of connections.
type Traffic struct {
	Connections int     `json:"connections"` // currently open
	In          float64 `json:"received_bytes_per_second"`
	Out         float64 `json:"sent_bytes_per_second"`
	// InputBacklog is received input that waits to be executed, and OutputBacklog is replies and
	// messages that the client has not read.
	InputBacklog  int64 `json:"input_backlog_bytes"`
	OutputBacklog int64 `json:"output_backlog_bytes"`
}

// LargeBacklog is the number of bytes from which a backlog is worth an operator's attention.
const LargeBacklog = 1 << 20

// Backlog returns the bytes that are waiting in both directions.
func (t *Traffic) Backlog() int64 { return t.InputBacklog + t.OutputBacklog }

// TopQuery is what a node asks of the other nodes and of the routers.
type TopQuery struct {
	// Disconnect, if set, asks the server to close a client's connections instead of reporting.
	Disconnect *ClientGroup `json:"disconnect,omitempty"`
}

// TopAnswer is one server's reply to a TopQuery. Servers has a single element, which the asking node
// names.
type TopAnswer struct {
	Top
	// Measuring is set if the server has only just begun to measure, and must be asked again.
	Measuring    bool     `json:"measuring,omitempty"`
	Disconnected int      `json:"disconnected,omitempty"` // connections that it closed
	Routers      []string `json:"routers,omitempty"`      // routers that poll this node
}
