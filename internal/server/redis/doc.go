// Package redis is the server's front end for RESP, the protocol that Redis clients speak. It
// parses commands, turns each data command into a request.Request for the session's backend, and
// executes the commands that concern connections or the server itself.
//
// Each server has one Service, which creates a session.FrontEnd for every RESP connection. A
// command takes one of four paths through the front end (dispatch.go):
//
//	Consume ──▶ execute ──┬─▶ queueCommand   after MULTI; EXEC submits one Request (transaction.go)
//	                      ├─▶ block          blocking commands: one Request per attempt (blocking.go)
//	                      ├─▶ submit         all other data commands: one Request (request.go)
//	                      └─▶ handler        CLIENT, INFO, ACL, CLUSTER, SUBSCRIBE, … (handlers.go)
//
// Commands that need neither data nor a connection, such as PING and TIME, are implemented as
// stateless functions, so that scripts can call them too (stateless.go). Every keyless command has
// a command.Scope. Commands that must run on every node and router, such as CLIENT KILL, are
// broadcast (broadcast.go).
//
// # Ordering
//
// A client receives the same replies as if its commands had run one at a time. The backend keeps
// data commands in order. A command with a handler must see the effects of all earlier commands, so
// it is postponed until they have completed (postpone.go). When the backend is the proxy, some
// common commands such as PING, SELECT, MULTI and PUBLISH are exempt from this wait (overlap.go).
//
// A slow handler calls async to do its work in the background, and the connection executes nothing
// else until that work is done. This also works inside EXEC (transaction_reply.go).
//
// # Isolation
//
// A server that is isolated from its cluster closes the connection instead of failing a command,
// which makes the client look for another server (isolation.go). Any server does the same for the
// commands that libraries send only once, such as AUTH and SUBSCRIBE. The exception is SCRIPT LOAD,
// which succeeds and is completed after the outage (script_pending.go).
//
// # Measurement
//
// The code in measure.go times and sizes commands for SLOWLOG, COMMANDLOG and HOTKEYS.
//
// # Permissions
//
// Every command is checked against the user's current permissions. The check is repeated at EXEC
// and before each attempt of a blocked command. Code that acts on the client's behalf later, such
// as message delivery, also checks the permissions again.
//
// # Pub/Sub
//
// Package pubsub matches messages to subscribers and tracks keys for client-side caching. A message
// can reveal a write, so like a reply, it is withheld until that write is safe in the log
// (pubsub.go). In a cluster, package bus carries messages and subscriptions between servers.
package redis
