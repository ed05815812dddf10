// Package wire encodes and decodes VegaDB's native protocol, the binary alternative to RESP that
// supports out-of-order replies and safe retries. The server, the proxy and the Go client all use
// this package. It is stateless and performs no I/O, so sessions, timeouts and retries are left to
// its callers.
//
// docs/protocol.md specifies the protocol for authors of clients in other languages. The test
// vectors in testdata/vectors.json serve both those clients and this package.
//
// # Format
//
// A connection starts with a handshake in which each side sends a hello message. After that, the
// client sends request frames and the server sends reply frames:
//
//	hello     0xD6 'V' 'D' 'B' | u32 length | payload
//
//	request   u32 length | u8 op | u8 op flags | u16 flags | u32 id | optional fields | body
//	reply     u32 length | u8 kind | u8 flags | u16 status | u32 id | optional fields | body
//
// All numbers are little-endian, and length is the number of bytes that follow the length field. An
// optional field is present only if its flag is set, and the fields appear in the order of their
// flag bits. For example, a plain GET takes 12 bytes plus the key, and its reply takes 20 bytes
// plus the value.
//
// # Usage
//
// This example encodes a request and decodes it again:
//
//	r := wire.Request{Op: wire.OpGet, ID: 7, Body: []byte("user:42")}
//	buf := r.Append(nil)
//	frame, n, err := wire.ParseFrame(buf, maxFrame) // n is 0 if the frame is incomplete
//	err = r.Decode(frame)
//
// A server calls ParseHello and ClientHello.Decode once per connection. For each frame, it then
// calls ParseFrame, Request.Decode, and the body decoder for the request's operation:
//
//	GET, PERSIST                 CheckKey (the body is the key)
//	PUT                          PutBody
//	DELETE                       DeleteBody
//	INCREMENT                    IncrementBody
//	EXPIRE                       ExpireBody
//	GETBATCH                     Keys
//	WRITEBATCH                   WriteItems, then the decoder for each item's operation
//	SCAN                         ScanBody
//	COUNT                        DecodeCount
//	FLUSH                        DecodeDatabase
//	COMMAND                      CommandArgs
//	ADMIN                        AdminRequest
//	BACKUP                       BackupBody
//	PING                         none (the reply echoes the body)
//	STATS, TOPOLOGY, SNAPSHOT    CheckEmpty (there is no body)
//
// # Invariants
//
//   - Decoded byte slices alias the frame instead of copying it, so they are valid only as long as
//     the frame's buffer is. The decoders for frames and key-value operations do not allocate.
//     Those for less frequent messages, such as hellos and topologies, do.
//   - A length or count received from the network is never trusted. Before anything is allocated,
//     it is compared as an unsigned 64-bit number with a limit or with the number of bytes
//     received.
//   - Decoding never panics, whatever the input.
//   - Once the number of an operation, flag or status has been published, its meaning never
//     changes.
//   - Encoders append to the caller's buffer, and decoding their output yields the original values.
package wire
