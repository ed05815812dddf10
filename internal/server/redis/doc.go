// Package redis is the front end for RESP, the protocol of Redis clients. It turns commands on data into a
// request.Request, and executes the commands about connections and the server itself.
//
// A Service exists once for each server, and makes a session.FrontEnd for each connection. A command takes
// this way (dispatch.go):
//
//	Consume ──▶ dispatch ─┬─▶ queueCommand   after MULTI; EXEC makes one Request (transaction.go)
//	                      ├─▶ block          BLPOP and its relatives: a Request for each attempt (blocking.go)
//	                      ├─▶ submit         any other command on data: one Request (request.go)
//	                      └─▶ handler        CLIENT, INFO, ACL, CLUSTER, SUBSCRIBE, … (handlers.go)
//
// Commands that need neither data nor a connection, such as PING and TIME, have an "answer" instead of a
// handler: a function without a connection, so that scripts can call it too (answers.go). Each command without
// keys has a command.Scope. Those that every node and router must execute, such as CLIENT KILL, are in
// broadcast.go.
//
// # Order
//
// Replies are the same as if the commands had run one after the other. The backend keeps the order of
// commands on data. A command with a handler is postponed until all earlier ones are answered, because it
// must see their effects (postpone.go). Behind a proxy, PING, SELECT, MULTI, PUBLISH and the like need not wait
// (overlap.go). A handler that takes long calls async, and the connection executes nothing else until it is
// done. It may do so inside EXEC too (transaction_reply.go).
//
// A server that is cut off from its cluster closes a connection instead of failing its command (cutoff.go).
//
// # Measuring
//
// SLOWLOG, COMMANDLOG and HOTKEYS get their commands from measure.go.
//
// # Rights
//
// Each command is checked against the user's present rights, also again at EXEC and before each attempt of
// a blocked command. Code that acts later, such as the delivery of a message, asks for them again.
//
// # Messages
//
// Package pubsub finds subscribers and tracks keys. A message waits for the log like a reply, because it
// can reveal a write (pubsub.go). In a cluster, package bus carries messages and subscriptions between servers.
package redis
