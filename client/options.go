package client

import (
	"context"
	"crypto/tls"
	"math"
	"net"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Options configures a [Client]. Only Addresses is required. The zero value of every other field
// selects its default.
type Options struct {
	// Addresses lists the address of a standalone server, or the addresses of one or more nodes in
	// the same cluster, in the form "host:port". The client connects to the first address that
	// responds, and discovers the rest of the cluster from that node.
	Addresses []string

	// Username and Password are the credentials with which the client authenticates. If both are
	// empty, the client sends no credentials.
	Username string
	Password string
	// TLS is the TLS configuration for all connections. If it is nil, the client uses plain TCP. If
	// TLS.ServerName is empty, the host of the address being dialed is used.
	TLS *tls.Config

	// Database selects one of the numbered databases, as the SELECT command does for Redis clients.
	// The default is 0. A server has databases 0 to 15 unless its databases setting is raised, and
	// calls fail with [ErrInvalidArgument] if the database does not exist.
	//
	// The keys of the other databases are stored with a prefix that begins with the bytes "\x00db", as
	// described in docs/protocol.md. A client for database 0 sends its keys unchanged, so it can use
	// that prefix to access the other databases.
	Database int

	// Name optionally identifies this client in the server's list of connections.
	Name string

	// Connections is the number of connections to open to each node, from 1 to 16. The default is
	// 1, which lets the client combine the most requests into each network write. The connections
	// are shared by all goroutines. Calls that wait, such as watches, share one more connection.
	Connections int

	// Timeout is the time limit for calls whose context has no deadline. The default is 5 seconds.
	// A negative value means no limit.
	//
	// A call's timeout restarts whenever the server replies to an earlier call on the same
	// connection that is also subject to Timeout. A call therefore does not time out merely because
	// it is waiting in a queue that is making progress. Likewise, a write that the server
	// rejects as busy is retried for up to 30 seconds longer while other writes on its connection
	// keep receiving replies of more than 256 KiB.
	Timeout time.Duration

	// DialTimeout is the time limit for establishing a connection, including the handshake. The
	// default is 5 seconds.
	DialTimeout time.Duration

	// MaxInFlight and MaxInFlightBytes limit the number of outstanding requests on each connection
	// and their total size in bytes. The defaults are 4096 requests and 16 MiB. When either limit
	// is reached, further calls block until replies arrive. A request larger than MaxInFlightBytes
	// is sent once no other request is outstanding.
	//
	// MaxInFlight is capped at 65536 and at the limit that the server announces. Calls that wait
	// (see [WithWait], [Watcher] and [Feed]) do not count toward either limit.
	MaxInFlight      int
	MaxInFlightBytes int

	// Zone optionally names the zone in which this program runs. Reads at the SessionReads,
	// BoundedReads and LocalReads levels prefer replicas in the same zone.
	Zone string

	// AddressMap optionally translates the address that a node advertises into the address that the
	// client should dial. Use it when the two differ, for example because of port forwarding. If
	// AddressMap is nil or returns the empty string, the client dials the advertised address.
	// AddressMap is not applied to Addresses, and is not needed for a node that one of them leads to.
	AddressMap func(advertised string) string

	// NoSessions disables sessions, which provide exactly-once writes. Without them, the client
	// cannot safely retry a write whose reply was lost, and returns ErrUnknownOutcome instead.
	NoSessions bool

	// Observer, if non-nil, is notified of every request, which is useful for tracing and metrics.
	// Leaving it nil adds no overhead.
	Observer Observer

	// Dial optionally specifies the function that creates network connections, for example to
	// connect through a proxy or to a fake server in a test. If it is nil, the client uses
	// net.Dialer.DialContext.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Consistency is the consistency level of a read, which determines how stale the returned data may
// be. Select a level with [WithConsistency].
type Consistency uint8

// The consistency levels, from strongest to weakest. On a standalone server, all levels behave like
// Linearizable.
const (
	// Linearizable reads observe every write that was acknowledged before the read began.
	Linearizable = Consistency(wire.Linearizable)
	// Lease reads provide the same guarantee as Linearizable reads, provided that clock drift
	// between the nodes is bounded.
	Lease = Consistency(wire.Lease)
	// SessionReads observe everything that this Client has already written or read.
	SessionReads = Consistency(wire.SessionReads)
	// BoundedReads return data that is no older than the age given to WithMaxStaleness, or than zero
	// without that option.
	BoundedReads = Consistency(wire.Bounded)
	// LocalReads return the current data of the replica that serves the read, however stale it may
	// be.
	LocalReads = Consistency(wire.Local)
)

// Durability determines whether a write must reach the disk before it is acknowledged. Select a
// level with [WithDurability].
type Durability uint8

const (
	// SyncAlways acknowledges a write only after it has been synced to disk.
	SyncAlways = Durability(wire.DurabilityAlways)
	// SyncEverySec acknowledges a write without waiting for the disk, and syncs it within about a
	// second.
	SyncEverySec = Durability(wire.DurabilityEverySec)
	// SyncNever acknowledges a write without waiting for the disk, and leaves syncing to the
	// operating system.
	SyncNever = Durability(wire.DurabilityNever)
)

// Acks determines which replicas must have received a write before it is acknowledged. Select a
// level with [WithAcks].
type Acks uint8

const (
	// AcksQuorum waits for a majority of the partition's replicas.
	AcksQuorum = Acks(wire.AcksQuorum)
	// AcksLeader waits only for the leader, so the write may be lost if the leader fails.
	AcksLeader = Acks(wire.AcksLeader)
)

// An Option modifies the behavior of a single call. Options are never silently ignored: if an
// operation does not support an option, the call fails with [ErrInvalidArgument].
//
// The documentation of each method lists the options that it accepts, and refers to two common
// groups by name:
//
//   - The read options are [WithConsistency], [WithMaxStaleness] and [WithReceipt].
//   - The write options are [WithDurability], [WithAcks] and [WithReceipt].
type Option struct {
	kind     optionKind
	flag     uint8 // operation flag to set in the request, or 0
	n        uint64
	text     string
	receipt  *Receipt
	previous *Previous
}

// optionKind identifies an option. Each kind is a single bit, so a set of kinds can describe the
// options that an operation accepts.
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
	optAllDatabases

	readOptions  = optConsistency | optMaxStaleness | optReceipt
	writeOptions = optDurability | optAcks | optReceipt
)

func (k optionKind) String() string {
	// The names are in the same order as the constants, so names[i] belongs to bit i.
	names := [...]string{"WithTTL", "WithExpireAt", "KeepTTL", "IfAbsent", "IfPresent", "IfVersion",
		"WithConsistency", "WithMaxStaleness", "WithDurability", "WithAcks", "WithReceipt", "WithPrefix",
		"WithKeysOnly", "WithAllTypes", "WithoutLargeValues", "WithPageSize", "WithWait", "IfNoExpiry",
		"IfExpiry", "IfLater", "IfEarlier", "WithPrevious", "WithNode", "WithDatabase", "After",
		"WithAllDatabases"}
	for i, name := range names {
		if k == 1<<i {
			return name
		}
	}
	return "the zero Option"
}

// WithTTL sets the entry to expire after ttl. It applies to Put, and to Increment when Increment
// creates the entry.
//
// The duration is rounded up to a whole number of milliseconds. If it is not positive, the call
// fails with [ErrInvalidArgument].
func WithTTL(ttl time.Duration) Option {
	return Option{kind: optTTL, flag: wire.WriteTTL, n: ttlMs(ttl)}
}

// WithExpireAt is like [WithTTL], but sets the entry to expire at time t. A time in the past
// deletes the entry. The zero time means that the entry never expires, as in [Entry.ExpiresAt].
func WithExpireAt(t time.Time) Option {
	return Option{kind: optExpireAt, flag: wire.WriteExpireAt, n: unixMs(t)}
}

// KeepTTL makes Put preserve the entry's current expiry. By default, Put removes the expiry unless
// [WithTTL] or [WithExpireAt] sets a new one.
func KeepTTL() Option { return Option{kind: optKeepTTL, flag: wire.WriteKeepTTL} }

// IfAbsent makes Put succeed only if the key does not exist. Otherwise, Put returns
// [ErrAlreadyExists].
func IfAbsent() Option { return Option{kind: optIfAbsent, flag: wire.WriteIfAbsent} }

// IfPresent makes Put succeed only if the key already exists. Otherwise, Put returns [ErrNotFound].
func IfPresent() Option { return Option{kind: optIfPresent, flag: wire.WriteIfPresent} }

// IfVersion makes Put or Delete succeed only if the entry has the given version. Otherwise, the
// call returns [ErrVersionMismatch]. A version of 0 requires that the key does not exist.
func IfVersion(version uint64) Option {
	return Option{kind: optIfVersion, flag: wire.WriteIfVersion, n: version}
}

// IfNoExpiry makes Expire succeed only if the entry has no expiry. Otherwise, Expire returns
// [ErrConditionFailed].
func IfNoExpiry() Option { return Option{kind: optIfNoExpiry, flag: wire.ExpireIfNone} }

// IfExpiry makes Expire succeed only if the entry already has an expiry. Otherwise, Expire returns
// [ErrConditionFailed].
func IfExpiry() Option { return Option{kind: optIfExpiry, flag: wire.ExpireIfSome} }

// IfLater makes Expire succeed only if the new expiry is later than the current one. Otherwise,
// Expire returns [ErrConditionFailed]. An entry without an expiry is treated as expiring infinitely
// far in the future.
func IfLater() Option { return Option{kind: optIfLater, flag: wire.ExpireIfLater} }

// IfEarlier makes Expire succeed only if the new expiry is earlier than the current one. Otherwise,
// Expire returns [ErrConditionFailed]. An entry without an expiry is treated as expiring infinitely
// far in the future.
func IfEarlier() Option { return Option{kind: optIfEarlier, flag: wire.ExpireIfEarlier} }

// WithConsistency sets the consistency level of a read. Without this option, the server's
// read-consistency setting applies, which defaults to [Linearizable].
func WithConsistency(c Consistency) Option { return Option{kind: optConsistency, n: uint64(c)} }

// WithMaxStaleness performs a read at the [BoundedReads] level, accepting data that is at most age
// old. The age is rounded up to a whole number of milliseconds.
func WithMaxStaleness(age time.Duration) Option { return Option{kind: optMaxStaleness, n: ttlMs(age)} }

// WithDurability sets the durability of a write. Without this option, the server's fsync setting
// applies, which defaults to [SyncAlways].
func WithDurability(d Durability) Option { return Option{kind: optDurability, n: uint64(d)} }

// WithAcks sets which replicas must have received a write before it is acknowledged. Without this
// option, the server's default applies.
//
// [AcksLeader] is honored only for an unconditional Put, which is then acknowledged before a
// majority has received it and can be lost if the leader fails. Such a Put does not use a session,
// so a lost reply results in [ErrUnknownOutcome]. All other writes wait for a majority.
// [Receipt.Acks] reports the level that was actually used.
func WithAcks(a Acks) Option { return Option{kind: optAcks, n: uint64(a)} }

// WithReceipt stores details about the call's execution in *r if the call succeeds, or if it
// fails only because the key does not exist or a condition is not met.
func WithReceipt(r *Receipt) Option { return Option{kind: optReceipt, receipt: r} }

// WithPrevious makes Put or Delete store the entry's previous state in *p. The state is stored even
// if the call fails because its condition was not met.
func WithPrevious(p *Previous) Option {
	return Option{kind: optPrevious, flag: wire.WriteReturnOld, previous: p}
}

// WithPrefix restricts Scan to the keys that begin with prefix.
func WithPrefix(prefix string) Option { return Option{kind: optPrefix, text: prefix} }

// WithKeysOnly makes Scan return only keys, omitting their values, versions and expiry times.
func WithKeysOnly() Option { return Option{kind: optKeysOnly, flag: wire.ScanKeysOnly} }

// WithAllTypes makes Scan return hashes, lists and values of all other types in addition to plain
// values. [Entry.Typed] is set for such values. Without this option, Scan fails with [ErrWrongType]
// when it encounters one.
func WithAllTypes() Option { return Option{kind: optAllTypes, flag: wire.ScanAllTypes} }

// WithoutLargeValues, when used with [WithAllTypes], makes Scan return an empty Value for any
// collection that exceeds 64 MiB or about a million elements. The caller can then read the
// collection incrementally, for example with HSCAN. Without this option, Scan fails with
// [ErrTooLarge] when it encounters a value that does not fit in a protocol frame.
func WithoutLargeValues() Option { return Option{kind: optNoLarge, flag: wire.ScanNoLarge} }

// WithPageSize sets the number of entries that Scan fetches with each request. The default is
// 1,000.
func WithPageSize(entries int) Option {
	return Option{kind: optPageSize, n: uint64(max(entries, 0))}
}

// WithWait makes a call block. [Client.Snapshot] waits until the snapshot is complete. Methods such
// as [List.PopLeft] and [Group.Read] wait until an element is available or the context is done.
//
// While waiting for an element, these methods ignore [Options.Timeout], and keep waiting through
// any outage. They retry a request that may have taken an element for up to five minutes, so that
// the element is not lost during a long failover.
func WithWait() Option { return Option{kind: optWait, flag: wire.SnapshotWait} }

// WithNode directs the request to a specific cluster node, identified by its ID or by its address
// in the [Topology]. It applies to Stats, Ping, Snapshot and Admin. If the node is unknown, the
// call fails with [ErrInvalidArgument].
func WithNode(node string) Option { return Option{kind: optNode, text: node} }

// WithDatabase restricts Count or Flush to database n, overriding [Options.Database].
func WithDatabase(n int) Option { return Option{kind: optDatabase, n: uint64(n)} }

// WithAllDatabases makes Count, Scan or WatchPrefix cover all databases instead of
// [Options.Database]. Keys and prefixes are then in their stored form, in which the keys outside
// database 0 begin with a prefix that identifies the database.
func WithAllDatabases() Option { return Option{kind: optAllDatabases} }

// A Receipt describes how a call was executed. Request one with [WithReceipt]. If several nodes
// took part in the call, the receipt describes only one of them.
type Receipt struct {
	Node        string      // address of the node that replied
	Version     uint64      // version of the entry that was read or written
	Term        uint64      // leader's Raft term, or 0 on a standalone server
	Index       uint64      // partition log index; the result reflects all writes up to it
	Consistency Consistency // consistency level used for a read
	Acks        Acks        // acknowledgment level used for a write
	Durability  Durability  // durability level used for a write
	// The following durations are measured by the server.
	Queue time.Duration // time between receiving the request and starting to execute it
	Apply time.Duration // time spent executing the request
	Sync  time.Duration // time spent waiting for the disk and, in a cluster, for a majority
}

// Previous describes the state of an entry before a write. See [WithPrevious] and [Change].
type Previous struct {
	Found bool // whether the entry existed
	Value []byte
}

// ttlMs converts d to milliseconds, rounding up. It returns 0 if d is not positive, which
// call.apply rejects as a TTL.
func ttlMs(d time.Duration) uint64 {
	if d <= 0 {
		return 0
	}
	return uint64((d-1)/time.Millisecond) + 1
}

// unixMs converts t to Unix milliseconds. It returns 0, which means "never expires", only for the
// zero time. Any other time before 1970 becomes 1, which is still in the past. A time that is too
// distant to be represented becomes the latest one that is, instead of wrapping around.
func unixMs(t time.Time) uint64 {
	switch seconds := t.Unix(); {
	case t.IsZero():
		return 0
	case seconds < 0:
		return 1
	case seconds >= math.MaxInt64/1000:
		return math.MaxInt64
	}
	return uint64(max(t.UnixMilli(), 1))
}

// hasOption reports whether opts contains an option of the given kind.
func hasOption(opts []Option, kind optionKind) bool {
	return slices.ContainsFunc(opts, func(o Option) bool { return o.kind == kind })
}

// unsupportedText returns the error message for passing o to a method that does not accept it.
func (o *Option) unsupportedText() string {
	return "option " + o.kind.String() + " is not supported by this operation"
}
