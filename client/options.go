package client

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Options configure a Client. Only Addresses is required.
type Options struct {
	// Addresses of the server or of some nodes of one cluster, as host:port. The client uses the first that
	// answers. In a cluster it learns the other nodes from there.
	Addresses []string

	Username string // empty: the client sends no credentials
	Password string
	TLS      *tls.Config // nil: plain TCP. ServerName defaults to the host of the address

	// Database is the one of the 16 databases, 0 to 15, that Redis clients choose with SELECT. With 0,
	// Scan, WatchPrefix, Count and Flush cover all databases: docs/protocol.md describes how the keys
	// of the others then look.
	Database int

	// Name is shown in the server's list of connections.
	Name string

	// Connections is the number of connections to each node, from 1 to 16. All goroutines share them.
	// Default 1, because the client can then send more requests in one write.
	Connections int

	// Timeout limits calls whose context has no deadline. Default 5 s; negative: no limit. It starts again
	// whenever the server answers an earlier such call on the same connection.
	Timeout time.Duration

	// DialTimeout limits the time to connect, including the handshake. Default 5 s.
	DialTimeout time.Duration

	// MaxInFlight is the maximum number of unanswered requests on a connection, and MaxInFlightBytes their
	// maximum size. Further calls wait (backpressure). Defaults: 4096 and 16 MiB. A request that is larger
	// than the limit is sent alone.
	MaxInFlight      int
	MaxInFlightBytes int

	// Zone is the zone in which this program runs. SessionReads, BoundedReads and LocalReads prefer
	// replicas in the same zone.
	Zone string

	// AddressMap converts the address that a node advertises into the address to dial. It is needed if they
	// differ, for example with port forwarding. If it is nil or returns "", the client dials the advertised
	// address. It does not apply to Addresses.
	AddressMap func(advertised string) string

	// NoSessions turns exactly-once writes off. If the reply to a write is lost, the client does not repeat
	// the write, but returns ErrUnknownOutcome.
	NoSessions bool

	// Observer sees each request, for tracing and metrics. Nil costs nothing.
	Observer Observer

	// Dial replaces net.Dialer.DialContext, for proxies and tests.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Consistency is the guarantee of a read: how old the data may be.
type Consistency uint8

// The levels, strongest first. On a single server, all of them are equal.
const (
	Linearizable = Consistency(wire.Linearizable) // always includes the latest acknowledged write
	Lease        = Consistency(wire.Lease)        // the same, if clocks do not drift much
	SessionReads = Consistency(wire.SessionReads) // includes everything that this client has written or read
	BoundedReads = Consistency(wire.Bounded)      // not older than the age in WithMaxStaleness
	LocalReads   = Consistency(wire.Local)        // the current data of the replica that is asked
)

// Durability decides when a write is acknowledged.
type Durability uint8

const (
	SyncAlways   = Durability(wire.DurabilityAlways)   // after it is on disk
	SyncEverySec = Durability(wire.DurabilityEverySec) // immediately; it is on disk within about a second
	SyncNever    = Durability(wire.DurabilityNever)    // immediately; the operating system decides when it is on disk
)

// Acks decides which replicas must have a write before it is acknowledged.
type Acks uint8

const (
	AcksQuorum = Acks(wire.AcksQuorum) // a majority of the replicas
	AcksLeader = Acks(wire.AcksLeader) // only the leader
)

// Option modifies one call. If an operation does not support the option, the call fails with
// ErrInvalidArgument. So no option is silently ignored.
type Option struct {
	kind    optionKind
	flag    uint8 // of the operation; 0: none
	n       uint64
	text    string
	receipt *Receipt
	before  *Previous
}

type optionKind uint32

const (
	optTTL optionKind = 1 << iota
	optExpireAt
	optKeepTTL
	optIfAbsent
	optIfPresent
	optIfVersion
	optConsistency
	optMaxStaleness
	optDurability
	optAcks
	optReceipt
	optPrefix
	optKeysOnly
	optAllTypes
	optNoLarge
	optPageSize
	optWait
	optIfNoExpiry
	optIfExpiry
	optIfLater
	optIfEarlier
	optPrevious
	optNode
	optDatabase
	optAfter

	readOptions  = optConsistency | optMaxStaleness | optReceipt
	writeOptions = optDurability | optAcks | optReceipt
)

func (k optionKind) String() string {
	names := [...]string{"WithTTL", "WithExpireAt", "KeepTTL", "IfAbsent", "IfPresent", "IfVersion",
		"WithConsistency", "WithMaxStaleness", "WithDurability", "WithAcks", "WithReceipt", "WithPrefix",
		"WithKeysOnly", "WithAllTypes", "WithoutLargeValues", "WithPageSize", "WithWait", "IfNoExpiry",
		"IfExpiry", "IfLater", "IfEarlier", "WithPrevious", "WithNode", "WithDatabase", "After"}
	for i, name := range names {
		if k == 1<<i {
			return name
		}
	}
	return "the zero Option"
}

// WithTTL lets the entry expire after ttl. It applies to Put, and to Increment if it creates the entry. ttl
// must be positive, and is rounded up to a millisecond.
func WithTTL(ttl time.Duration) Option {
	return Option{kind: optTTL, flag: wire.WriteTTL, n: ttlMs(ttl)}
}

// WithExpireAt is like WithTTL, but sets the time at which the entry expires. A time in the past deletes
// the entry.
func WithExpireAt(t time.Time) Option {
	return Option{kind: optExpireAt, flag: wire.WriteExpireAt, n: unixMs(t)}
}

// KeepTTL lets a Put keep the current expiry of the entry. Without KeepTTL, WithTTL or WithExpireAt, a Put
// removes the expiry.
func KeepTTL() Option { return Option{kind: optKeepTTL, flag: wire.WriteKeepTTL} }

// IfAbsent lets Put only create an entry. If the key exists, Put returns ErrAlreadyExists.
func IfAbsent() Option { return Option{kind: optIfAbsent, flag: wire.WriteIfAbsent} }

// IfPresent lets Put only replace an entry. If the key does not exist, Put returns ErrNotFound.
func IfPresent() Option { return Option{kind: optIfPresent, flag: wire.WriteIfPresent} }

// IfVersion executes a Put or Delete only if the entry has this version. Otherwise the call returns
// ErrVersionMismatch. Version 0 means "no entry".
func IfVersion(version uint64) Option {
	return Option{kind: optIfVersion, flag: wire.WriteIfVersion, n: version}
}

// IfNoExpiry lets Expire change only entries without an expiry. Otherwise Expire returns
// ErrConditionFailed; the same is true for the next three options.
func IfNoExpiry() Option { return Option{kind: optIfNoExpiry, flag: wire.ExpireIfNone} }

// IfExpiry lets Expire change only entries with an expiry.
func IfExpiry() Option { return Option{kind: optIfExpiry, flag: wire.ExpireIfSome} }

// IfLater lets Expire only move the expiry to a later time. No expiry counts as the latest time.
func IfLater() Option { return Option{kind: optIfLater, flag: wire.ExpireIfLater} }

// IfEarlier lets Expire only move the expiry to an earlier time.
func IfEarlier() Option { return Option{kind: optIfEarlier, flag: wire.ExpireIfEarlier} }

// WithConsistency sets the consistency of a read. The default is set on the server; without a setting
// there, it is Lease.
func WithConsistency(c Consistency) Option { return Option{kind: optConsistency, n: uint64(c)} }

// WithMaxStaleness sets the maximum age of the data for a read with BoundedReads.
func WithMaxStaleness(age time.Duration) Option { return Option{kind: optMaxStaleness, n: ttlMs(age)} }

// WithDurability sets the durability of a write. The default is set on the server.
func WithDurability(d Durability) Option { return Option{kind: optDurability, n: uint64(d)} }

// WithAcks sets which replicas must have a write before it is acknowledged. The default is set on the
// server. AcksLeader affects only a Put without conditions. It is then acknowledged before a majority has
// it, and it is lost if the leader fails too early. Such a Put has no session: if its reply is lost, the
// outcome is unknown. All other writes wait for the majority. Receipt.Acks shows what was used.
func WithAcks(a Acks) Option { return Option{kind: optAcks, n: uint64(a)} }

// WithReceipt fills r when the call has succeeded.
func WithReceipt(r *Receipt) Option { return Option{kind: optReceipt, receipt: r} }

// WithPrevious fills p with the entry before a Put or Delete, also if the condition of the call was not
// met.
func WithPrevious(p *Previous) Option {
	return Option{kind: optPrevious, flag: wire.WriteReturnOld, before: p}
}

// WithPrefix limits Scan to keys with this prefix.
func WithPrefix(prefix string) Option { return Option{kind: optPrefix, text: prefix} }

// WithKeysOnly lets Scan return keys without values, versions and expiries.
func WithKeysOnly() Option { return Option{kind: optKeysOnly, flag: wire.ScanKeysOnly} }

// WithAllTypes lets Scan return hashes, lists and values of other types too: Entry.Typed is then
// set. Without it, Scan ends with ErrWrongType at such a value.
func WithAllTypes() Option { return Option{kind: optAllTypes, flag: wire.ScanAllTypes} }

// WithoutLargeValues lets a Scan with WithAllTypes return an empty Value for a collection above
// 64 MiB or about a million elements. Read it in pieces, for example with HSCAN. Without this
// option, Scan ends with ErrTooLarge at a value that does not fit into a frame.
func WithoutLargeValues() Option { return Option{kind: optNoLarge, flag: wire.ScanNoLarge} }

// WithPageSize sets how many entries Scan fetches per request. Default 1,000.
func WithPageSize(entries int) Option {
	return Option{kind: optPageSize, n: uint64(max(entries, 0))}
}

// WithWait lets Snapshot return only when the snapshot is complete. It lets methods such as
// List.PopLeft and Group.Read wait until there is an element. They then ignore Options.Timeout, and
// repeat a request for up to five minutes, so that a long failover loses no element.
func WithWait() Option { return Option{kind: optWait, flag: wire.SnapshotWait} }

// WithNode sends the request to one node of the cluster, given by its id or by its address in the topology.
// It applies to Stats, Ping, Snapshot and Admin.
func WithNode(node string) Option { return Option{kind: optNode, text: node} }

// WithDatabase limits Count and Flush to one database, instead of Options.Database.
func WithDatabase(n int) Option { return Option{kind: optDatabase, n: uint64(n)} }

// Receipt holds details about how a call was executed. If several nodes took part, it describes one of
// them.
type Receipt struct {
	Node        string      // address of the node that answered
	Version     uint64      // version of the entry that was read or written
	Term        uint64      // term of the leader; 0 on a single server
	Index       uint64      // log index of the partition; the result includes all writes up to it
	Consistency Consistency // consistency of a read
	Acks        Acks        // acknowledgement of a write
	Durability  Durability  // durability of a write
	// Durations that the server has measured.
	Queue time.Duration // from receiving the request until executing it
	Apply time.Duration // execution
	Sync  time.Duration // waiting for the disk, and in a cluster for a majority
}

// Previous is an entry before a write.
type Previous struct {
	Found bool // the entry existed
	Value []byte
}

// ttlMs converts to ms and rounds up. It returns 0 for d ≤ 0, which the call refuses.
func ttlMs(d time.Duration) uint64 {
	if d <= 0 {
		return 0
	}
	return uint64((d-1)/time.Millisecond) + 1
}

// unixMs returns at least 1, because 0 means "never". Times before 1970 are in the past anyway.
func unixMs(t time.Time) uint64 { return uint64(max(t.UnixMilli(), 1)) }

// misplaced returns the message for an option that was given to a method which does not take it.
func (o *Option) misplaced() string { return "option " + o.kind.String() + " does not apply here" }
