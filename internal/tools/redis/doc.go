// Package redis connects to Redis, Valkey or any other server that speaks their protocol. It can
// act as an ordinary client, or as a replica that receives a full snapshot followed by every write:
//
//	server, err := redis.ParseURL("redis://:secret@old:6379")
//	link, err := server.Sync(ctx, "", 0)
//	if link.Full { … read the snapshot from link … }
//
// # Replication protocol
//
//	PING, REPLCONF …, PSYNC ? -1        ──▶
//	                                    ◀── +FULLRESYNC id offset
//	                                    ◀── $length, snapshot     or  $EOF:mark, snapshot, mark
//	PSYNC id offset                     ──▶
//	                                    ◀── +CONTINUE id
//	                                    ◀── all later writes, as commands
//	REPLCONF ACK offset                 ──▶ every second, or the server disconnects
//
// The offset is a byte position in the stream of commands. After a brief disconnection, the server
// can resume from any offset that is still in its backlog.
//
// # Scope
//
// This package does not interpret the replicated commands. Package follow applies them to VegaDB.
package redis
