// Package redis talks to a Redis, a Valkey or another server with their protocol: as a client, and
// as a replica that receives all data and then every write. Example:
//
//	server, err := redis.ParseURL("redis://:secret@old:6379")
//	link, err := server.Sync(ctx, "", 0)
//	if link.Full { … read the snapshot from link … }
//
// # As a replica
//
//	PING, REPLCONF …, PSYNC ? -1        ──▶
//	                                    ◀── +FULLRESYNC id offset
//	                                    ◀── $length, snapshot     or  $EOF:mark, snapshot, mark
//	PSYNC id offset                     ──▶
//	                                    ◀── +CONTINUE id
//	                                    ◀── the writes from there on, as commands
//	REPLCONF ACK offset                 ──▶ each second, or the server ends the connection
//
// The offset counts the bytes of the commands. After a short interruption, the server continues at
// any offset that its backlog still has.
//
// # Left out
//
// What the commands mean. Package follow applies them to a VegaDB.
package redis
