package wire

import (
	"slices"
	"strconv"
)

// Op identifies the operation that a request performs in the native protocol, VegaDB's binary
// alternative to RESP. Each request also carries one byte of operation flags, whose meaning depends
// on the operation and which are defined below. The values are part of the protocol and must not
// change.
//
// In this file, a partition is one Raft-replicated shard of the keyspace, and a proxy or router is
// a server that forwards its clients' commands to the nodes that hold the data.
type Op uint8

// The operations. Codes 1 to 31 are reads, codes 32 to 63 are writes, and codes from 64 up are
// server operations.
const (
	OpGet      Op = 1
	OpGetBatch Op = 2
	OpScan     Op = 3
	OpCount    Op = 4
	OpWatch    Op = 5 // see WatchBody
	OpHistory  Op = 6 // see HistoryBody; requires permission to read the past of all keys
	OpMemory   Op = 7 // see package keystats

	OpPut        Op = 32
	OpDelete     Op = 33
	OpIncrement  Op = 34
	OpExpire     Op = 35
	OpPersist    Op = 36
	OpWriteBatch Op = 37

	OpPing     Op = 64
	OpStats    Op = 65
	OpTopology Op = 66
	OpSnapshot Op = 67
	OpFlush    Op = 68
	OpCommand  Op = 69 // executes a Redis command; see CommandArgs
	OpAdmin    Op = 70 // see AdminRequest; requires administrator permissions
	OpBackup   Op = 71 // see BackupBody; requires administrator permissions
	// 72 is reserved.
	OpPublish Op = 73 // see PublishBody
	OpRouter  Op = 74 // see RouterPoll; requires administrator permissions
	// OpExchange carries pub/sub traffic between servers (see Exchange). It requires administrator
	// permissions.
	OpExchange Op = 75
	// OpForward carries a call from a proxy to a node (see package forward). It has the operation
	// flags of OpCommand, and requires administrator permissions.
	OpForward Op = 76
	// 77 to 79 are reserved for Raft messages, read rounds and flow-control credits, in case those
	// come to share a connection with calls.
)

// Name returns the operation's documented name, such as "GET".
func (o Op) Name() string {
	if name := ops[o].name; name != "" {
		return name
	}
	return "OP_" + strconv.Itoa(int(o))
}

// ops holds the name and the valid operation flags for each operation code. Unassigned codes have
// an empty name.
var ops = [256]struct {
	name  string
	flags uint8
}{
	OpGet:      {"GET", GetMeta | GetNoValue},
	OpGetBatch: {"GETBATCH", 0},
	OpScan:     {"SCAN", ScanKeysOnly | ScanAllTypes | ScanNoLarge | ScanOneDatabase | scanKind},
	OpCount:    {"COUNT", CountListed | CountByDatabase},
	OpWatch:    {"WATCH", WatchPrefix | WatchBegin | WatchEvents | WatchFilter | WatchReader},
	OpHistory:  {"HISTORY", allFlags},
	OpMemory:   {"MEMORY", 0},

	OpPut:        {"PUT", allFlags},
	OpDelete:     {"DELETE", WriteIfVersion | WriteReturnOld},
	OpIncrement:  {"INCREMENT", WriteTTL | WriteExpireAt},
	OpExpire:     {"EXPIRE", WriteTTL | WriteExpireAt | ExpireIfNone | ExpireIfSome | ExpireIfLater | ExpireIfEarlier},
	OpPersist:    {"PERSIST", 0},
	OpWriteBatch: {"WRITEBATCH", 0},

	OpPing:     {"PING", 0},
	OpStats:    {"STATS", StatsOfNodes},
	OpTopology: {"TOPOLOGY", 0},
	OpSnapshot: {"SNAPSHOT", SnapshotWait},
	OpFlush:    {"FLUSH", 0},
	OpCommand:  {"COMMAND", allFlags},
	OpAdmin:    {"ADMIN", 0},
	OpBackup:   {"BACKUP", BackupEnd | BackupAll | BackupKeep},
	OpPublish:  {"PUBLISH", PublishShard | PublishCount | PublishEverywhere},
	OpExchange: {"EXCHANGE", 0},
	OpRouter:   {"ROUTER", 0},
	OpForward:  {"FORWARD", allFlags},
}

// allFlags is the flag mask for an operation that uses all eight bits.
const allFlags = 0xFF

// String returns the same value as Name.
func (o Op) String() string { return o.Name() }

// Ops returns every operation in ascending order.
func Ops() (all []Op) {
	for op := range ops {
		if ops[op].name != "" {
			all = append(all, Op(op))
		}
	}
	return all
}

// Writes reports whether the operation may modify data or settings, in which case a lost reply
// leaves the outcome unknown. It is always true for commands. Request.Writes is more precise,
// because it takes flags such as CommandReads into account.
func (o Op) Writes() bool {
	writesKeys := o >= 32 && o < 64
	return writesKeys || o == OpFlush || o.HasCommands() || o == OpAdmin || o == OpPublish
}

// HasCommands reports whether the operation carries Redis commands, and so uses the operation flags
// whose names start with Command.
func (o Op) HasCommands() bool { return o == OpCommand || o == OpForward }

// Operation flags for GET. Like all operation flags, they are stored in Request.OpFlags.
const (
	GetMeta    uint8 = 1 << 0 // start the reply body with an EntryMeta
	GetNoValue uint8 = 1 << 1 // return only the EntryMeta; requires GetMeta
)

// Operation flags for writes. An expiry time in the past deletes the entry.
const (
	// WriteIfAbsent makes a PUT fail with AlreadyExists if the key exists.
	WriteIfAbsent uint8 = 1 << 0
	// WriteIfPresent makes a PUT fail with NotFound if the key does not exist.
	WriteIfPresent uint8 = 1 << 1

	// WriteIfVersion makes a PUT or DELETE fail with VersionMismatch unless the entry has the given
	// version. Version 0 requires that the entry does not exist.
	WriteIfVersion uint8 = 1 << 2

	// WriteTTL indicates that the expiry in a PUT, INCREMENT or EXPIRE is a time to live in
	// milliseconds, measured from when the write is executed.
	WriteTTL uint8 = 1 << 3
	// WriteExpireAt indicates that the expiry in a PUT, INCREMENT or EXPIRE is an absolute time in
	// Unix ms.
	WriteExpireAt uint8 = 1 << 4
	// WriteKeepTTL makes a PUT keep the entry's current expiry time.
	WriteKeepTTL uint8 = 1 << 5
	// WriteReturnOld makes a PUT or DELETE return the old value.
	WriteReturnOld uint8 = 1 << 6
	// WriteDumped indicates that the value in a PUT is in DUMP format, and may be of any type.
	WriteDumped uint8 = 1 << 7
)

// Conditions for EXPIRE, which must also set exactly one of WriteTTL and WriteExpireAt. If the
// condition does not hold, the status is ConditionFailed. An entry without an expiry is treated as
// expiring later than any other.
const (
	ExpireIfNone    uint8 = 1 << 0 // only if the entry has no expiry
	ExpireIfSome    uint8 = 1 << 1 // only if the entry has an expiry
	ExpireIfLater   uint8 = 1 << 2 // only if the new expiry is later
	ExpireIfEarlier uint8 = 1 << 5 // only if the new expiry is earlier
)

// StatsOfNodes is an operation flag for STATS. It makes a proxy return the concatenated statistics
// of all nodes that respond.
const StatsOfNodes uint8 = 1 << 0

// Operation flags for COUNT.
const (
	CountListed     uint8 = 1 << 0 // the body begins with the partitions to count; see DecodeCount
	CountByDatabase uint8 = 1 << 1 // return separate counts for each database; see DatabaseCounts
)

// Operation flags for SCAN, WATCH, SNAPSHOT, COMMAND, BACKUP and PUBLISH. The prefix of each name
// indicates the operation that it applies to.
const (
	ScanKeysOnly    uint8 = 1 << 0 // return keys without their versions, expiry times and values
	ScanAllTypes    uint8 = 1 << 1 // return non-string values in DUMP format instead of failing
	ScanNoLarge     uint8 = 1 << 2 // with ScanAllTypes, return empty values for large collections
	ScanOneDatabase uint8 = 1 << 3 // scan only the prefix's database (0 if there is no prefix)
	scanKind        uint8 = 15 << scanKindShift
	WatchPrefix     uint8 = 1 << 0 // treat the key as a prefix

	// WatchBegin starts recording changes for the watch. The reply's version field holds the log
	// index at which recording began.
	WatchBegin uint8 = 1 << 1

	WatchEvents  uint8 = 1 << 2 // return this node's keyspace events for a partition; see Events
	WatchFilter  uint8 = 1 << 3 // with WatchEvents, the body ends with an EventFilter
	WatchReader  uint8 = 1 << 4 // the body ends with a reader; see WatchBody.DecodeWithReader
	SnapshotWait uint8 = 1 << 0 // reply when the snapshot is complete instead of when it starts
	CommandReads uint8 = 1 << 0 // the command is read-only
	CommandAwait uint8 = 1 << 1 // wait until the command would find data, but do not execute it
	// CommandUsedKeys asks the server to append to the reply the keys that the command, script or
	// transaction used (see request.UsedKeys). Proxies set it.
	CommandUsedKeys uint8 = 1 << 2
	// CommandWatch indicates that a VEGA VERSION command is sent on behalf of WATCH, and must
	// return placeholder versions for missing keys. Proxies set it.
	CommandWatch uint8 = 1 << 3
	// CommandRetry indicates that an earlier attempt with the same sequence number may have been
	// executed. It applies to commands that declare no keys.
	CommandRetry uint8 = 1 << 4
	// CommandAcross asks the coordinator, the node that commits writes that span partitions, to
	// execute the command regardless of which partitions its keys belong to. See NeedsCoordinator.
	CommandAcross uint8 = 1 << 5
	// CommandScriptCalls asks the server to append the commands that scripts called to the reply
	// (see request.MonitorLines). Proxies set it.
	CommandScriptCalls uint8 = 1 << 6
	// CommandJob runs the command like a script, and stores its reply even if it only reads.
	// Proxies set it for commands in a proxy stream, an ordered sequence of writes that are sent
	// without waiting for replies.
	CommandJob uint8 = 1 << 7
	// CommandToAll asks the node to execute a keyless command on all nodes and routers. Routers set
	// it. It is valid only for COMMAND, and shares its bit with CommandJob.
	CommandToAll uint8 = 1 << 7
	BackupEnd    uint8 = 1 << 0 // the client no longer needs the partition's file
	BackupAll    uint8 = 1 << 1 // establish one point in time for a backup of all partitions
	BackupKeep   uint8 = 1 << 2 // keep the partition's file open without reading from it
	PublishShard uint8 = 1 << 0 // the channel is a sharded channel (SSUBSCRIBE)
	PublishCount uint8 = 1 << 1 // count the receivers without sending the message
	// PublishEverywhere makes the node deliver the message to the whole cluster, instead of only to
	// its own subscribers.
	PublishEverywhere uint8 = 1 << 2
)

// Operation flags for HISTORY, which reads a page from a partition's change log, its record of past
// writes. Undo reconstructs earlier data from a base snapshot and the records that follow it.
const (
	HistoryCommands uint8 = 1 << 0 // return Redis commands instead of ops
	// HistoryConfirm requires the leader to handle the request, and to report the time up to which
	// the page is complete.
	HistoryConfirm uint8 = 1 << 1
	// HistoryEnd returns the partition's newest position instead of a page.
	HistoryEnd uint8 = 1 << 2
	// HistoryHere disables waiting and redirects. The status is Compacted unless this node has
	// later changes.
	HistoryHere uint8 = 1 << 3
	// HistoryEvents restricts the page to database flushes and swaps.
	HistoryEvents uint8 = 1 << 4

	// The next two flags are used together with HistoryHere.
	HistoryInventory uint8 = 1 << 5 // return a changelog.Inventory as JSON
	// HistoryBase returns a piece of a base snapshot that a BaseRequest describes.
	HistoryBase uint8 = 1 << 6

	// HistoryUndo marks a request made by undo. It allows a page to contain records that are older
	// than the history setting, because undo starts from a base snapshot that precedes its target
	// time.
	//
	// Combined with HistoryInventory, it begins or releases a retention hold; see HoldRequest. A hold
	// that is not read-only requires administrator permissions.
	HistoryUndo uint8 = 1 << 7
)

const scanKindShift = 4

// ScanOfKind returns the operation flags that restrict a SCAN to one kind of value (see package
// store). The top four bits hold the kind plus 1, so that 0 can mean all kinds.
func ScanOfKind(kind uint8) (flags uint8) { return (kind + 1) << scanKindShift }

// ScanWants reports whether a SCAN with the given flags returns values of the given kind.
func ScanWants(flags, kind uint8) bool {
	return flags&scanKind == 0 || flags&scanKind == ScanOfKind(kind)
}

// Consistency is a consistency level for reads. A request specifies the level that it needs, and
// the reply's receipt (see ReplyReceipt) reports the level that the server provided.
type Consistency uint8

const (
	ConsistencyDefault Consistency = 0 // use the connection's or the server's setting
	// A Linearizable read reflects every write that was acknowledged before it started, which the
	// leader confirms with a majority. A Lease read provides the same guarantee without that round
	// trip, provided that the lease's assumptions about clocks hold.
	Linearizable Consistency = 1
	Lease        Consistency = 2
	SessionReads Consistency = 3 // the argument is the lowest log index that the reply must reflect
	Bounded      Consistency = 4 // the argument is the maximum staleness in ms
	Local        Consistency = 5
)

// AtLeader returns the level for a read at level c that only the leader can serve. The levels that
// tolerate stale data allow a lease. SessionReads does not, because its guarantee is independent of
// clocks.
func (c Consistency) AtLeader() Consistency {
	switch c {
	case SessionReads:
		return Linearizable
	case Bounded, Local:
		return Lease
	}
	return c
}

// AtFollower is an argument for the Linearizable level that allows a follower to serve the read.
// Only a node's own proxy may use it.
const AtFollower = 1<<64 - 1

// levels holds the names by which settings and commands refer to the consistency levels. It must
// not be modified.
var levels = [...]string{"default", "linearizable", "lease", "session", "bounded", "local"}

// Name returns the name of c, which must be a valid consistency level.
func (c Consistency) Name() string { return levels[c] }

// LevelOf returns the consistency level with the given lowercase name, and reports whether there is
// one.
func LevelOf(name string) (level Consistency, ok bool) {
	i := slices.Index(levels[:], name)
	return Consistency(max(i, 0)), i >= 0
}

// Acks determines which replicas must acknowledge a write before the server replies.
type Acks uint8

const (
	AcksDefault Acks = 0
	AcksQuorum  Acks = 1
	AcksLeader  Acks = 2
)

// Durability determines whether a replica must sync a write to disk before it acknowledges the
// write.
type Durability uint8

const (
	DurabilityDefault  Durability = 0
	DurabilityAlways   Durability = 1
	DurabilityEverySec Durability = 2
	DurabilityNever    Durability = 3
)
