// Package rdbsync implements the part of Redis's replication that redis-cli --rdb uses:
//
//	REPLCONF capa eof      +OK
//	REPLCONF rdb-only 1    +OK
//	SYNC                   $EOF:MARK\r\n, a snapshot file, MARK; the server closes the connection
//
// MARK is 40 random characters. So the file is sent while it is made, and needs no disk. The session
// takes one piece at a time, when the client has read the earlier ones. If the transfer fails after
// its first piece, the connection ends without the mark, and the log has the reason.
//
// A client that wants the later writes too is refused: vega-client lead serves replicas.
package rdbsync
