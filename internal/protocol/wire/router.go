package wire

import (
	"github.com/prakashpandey/vegadb/internal/base/health"
)

// RouterName is the client name that a router sends in its hello when it connects to a node. A
// router is a proxy process that stores no data, and forwards its clients' commands to the nodes.
const RouterName = "vega-router"

// RouterPoll is the JSON body of a ROUTER request. Nodes cannot open connections to routers, so
// each router keeps one such request open on every node as a long poll. The node replies with a
// RouterCall when it has something for the router, or when the poll times out. For example, to run
// CLIENT KILL on a router, a node replies with the command and an ID, and the router returns the ID
// and the result in its next poll.
//
// The polls also distribute the cluster's ACL users, which a router needs to authenticate its
// clients. The users form a single document, whose revision increases with every change.
type RouterPoll struct {
	// Router identifies the router process, and changes when it restarts. If Router is empty, the
	// request is not a long poll and the node replies immediately. There are two such cases. If
	// RouterID is set, this is the first request on a router's connection, and the reply delivers
	// the users. Otherwise, another node is asking which routers poll this one, and the reply is a
	// JSON list of their names.
	Router string `json:"router"`
	// RouterID is the same on all of the router process's connections. UsersRevision is the newest
	// revision of the users that the router has.
	RouterID      string `json:"router_id,omitempty"`
	UsersRevision uint64 `json:"users_revision,omitempty"`
	// Health holds the router's findings, which the node adds to the cluster status.
	Health *health.Report `json:"health,omitempty"`
	// Version is the highest cluster version that the router supports. Release 0.6.0 omits it
	// from the first request on a connection.
	Version uint8 `json:"version,omitempty"`
	// Leaving is set in the last poll of a router that is shutting down.
	Leaving bool `json:"leaving,omitempty"`
	// ID and Reply return the result of the previous RouterCall, if that call contained a command.
	ID    uint64 `json:"id,omitempty"`
	Reply []byte `json:"reply,omitempty"`
	// Script, if set, asks the node to store a script instead of serving a poll. All other fields
	// are then empty, and so is the reply.
	Script *PendingScript `json:"script,omitempty"`
}

// PendingScript is a script that a client loaded while the cluster could not store it.
type PendingScript struct {
	Source []byte `json:"source"`
	// Flushes is the number of SCRIPT FLUSH commands that were known when the script was loaded.
	// The script is discarded if the cluster has executed more.
	Flushes uint64 `json:"flushes"`
}

// RouterCall is the reply to a RouterPoll. It may carry a command, such as CLIENT KILL, that the
// router must execute on its own clients.
type RouterCall struct {
	ID    uint64   `json:"id,omitempty"`
	Args  [][]byte `json:"args,omitempty"` // empty if the poll timed out without a command
	Proto int      `json:"resp,omitempty"` // RESP version to use for the reply
	// Top, if set, takes the place of a command. The reply is a TopAnswer.
	Top *TopQuery `json:"top,omitempty"`
	// Version is the cluster version.
	Version uint8 `json:"cluster_version,omitempty"`
	// Mutes lists the health checks that an administrator has muted.
	Mutes health.Mutes `json:"mutes,omitempty"`
	// Disabled lists the node's disabled-commands, which the router must deny too.
	Disabled []string `json:"disabled,omitempty"`
	// ScriptFlushes is the number of times that the cluster has executed SCRIPT FLUSH.
	ScriptFlushes uint64 `json:"script_flushes,omitempty"`
	// Users is set in the first reply on a connection, and whenever the node has a newer revision
	// of the users than the router.
	Users UsersUpdate `json:"users,omitzero"`
}
