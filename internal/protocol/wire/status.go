package wire

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Status is the result code of a request. The same codes underlie both protocols, the server's
// internal errors and the Go client's errors. Once a code has been published, its meaning never
// changes. docs/protocol.md lists the codes, and a test keeps that table in sync with this file.
type Status uint16

// Status codes are grouped into ranges. 0 means success, and 1–15 are ordinary outcomes such as a
// missing key. 16–31 are errors in the request, 32–39 are authentication and permission errors,
// 40–63 are server errors, and 64–79 are cluster errors.
const (
	OK              Status = 0
	NotFound        Status = 1
	AlreadyExists   Status = 2
	ConditionFailed Status = 3
	VersionMismatch Status = 4

	InvalidArgument    Status = 16
	WrongType          Status = 17
	NotInteger         Status = 18
	Overflow           Status = 19
	TooLarge           Status = 20
	Unsupported        Status = 21
	UnsupportedVersion Status = 22
	ProtocolError      Status = 23
	Compacted          Status = 24
	OtherTimeline      Status = 25

	Unauthenticated  Status = 32
	PermissionDenied Status = 33

	Busy           Status = 40
	MemoryLimit    Status = 41
	NoSpace        Status = 42
	Timeout        Status = 43
	UnknownOutcome Status = 44
	Unavailable    Status = 45
	ShuttingDown   Status = 46
	Loading        Status = 47
	Corrupt        Status = 48
	Internal       Status = 49
	ReadOnly       Status = 50

	NotLeader        Status = 64
	WrongEpoch       Status = 65
	SessionExpired   Status = 66
	NeedsCoordinator Status = 67
	NoReplicas       Status = 68
)

// Retry indicates whether a client may retry a request that failed with a particular status.
type Retry uint8

const (
	// RetryNone means that the result is final. Retrying the request would give the same result.
	RetryNone Retry = iota
	// RetrySafe means that the request was not executed and never will be. The client may retry it,
	// after waiting for the delay that the reply suggests, if any.
	RetrySafe
	// RetryUnknown means that the request may or may not have taken effect. Reads may be retried,
	// but writes only if they are idempotent.
	RetryUnknown
)

// String returns the word that represents r in the documented status table.
func (r Retry) String() string { return [...]string{"no", "safe", "unknown"}[r] }

// StatusInfo describes one status.
type StatusInfo struct {
	Status      Status
	Name        string // name used in the docs and logs, such as NOT_FOUND
	Retry       Retry
	RESPCode    string // error code in RESP replies
	Description string
}

// statusTable describes every status, in ascending order.
var statusTable = [...]StatusInfo{
	{OK, "OK", RetryNone, "OK", "Done."},
	{NotFound, "NOT_FOUND", RetryNone, "ERR", "The key does not exist or has expired. Nothing was changed."},
	{AlreadyExists, "ALREADY_EXISTS", RetryNone, "ERR", "The request has the if-absent option, but the key " +
		"already exists. Nothing was changed."},
	{ConditionFailed, "CONDITION_FAILED", RetryNone, "ERR", "A condition in the request was not met. For " +
		"example, an EXPIRE condition did not match the current expiry, or PERSIST found no expiry to " +
		"remove. Nothing was changed."},
	{VersionMismatch, "VERSION_MISMATCH", RetryNone, "ERR", "The request has the if-version option, but " +
		"the entry has a different version. The reply contains the current version, or 0 if the entry does " +
		"not exist. Nothing was changed."},

	{InvalidArgument, "INVALID_ARGUMENT", RetryNone, "ERR", "The options of the request contradict each other, or a value is out of range."},
	{WrongType, "WRONG_TYPE", RetryNone, "WRONGTYPE", "The operation does not support the type of this value."},
	{NotInteger, "NOT_INTEGER", RetryNone, "ERR", "The value is not a decimal 64-bit integer."},
	{Overflow, "OVERFLOW", RetryNone, "ERR", "The result would not fit in 64 bits. Nothing was changed."},
	{TooLarge, "TOO_LARGE", RetryNone, "ERR", "A key, value, batch or frame exceeds the server's size limit."},
	{Unsupported, "UNSUPPORTED", RetryNone, "ERR", "The server does not support this operation or option, " +
		"or it is disabled in the server's configuration."},
	{UnsupportedVersion, "UNSUPPORTED_VERSION", RetryNone, "ERR", "The client and the server have no protocol version in common."},
	{ProtocolError, "PROTOCOL_ERROR", RetryNone, "ERR", "The server received data that violates the " +
		"protocol, and is closing the connection."},
	{Compacted, "COMPACTED", RetryNone, "ERR", "The server no longer has all of the changes since the " +
		"requested position. Read the keys again and start a new watch."},
	{OtherTimeline, "OTHER_TIMELINE", RetryNone, "ERR", "The requested position is not in this log, " +
		"because the data was restored from a copy or its most recent writes were lost. Read the keys " +
		"again and start over."},

	{Unauthenticated, "UNAUTHENTICATED", RetryNone, "NOAUTH", "The credentials are missing or incorrect."},
	{PermissionDenied, "PERMISSION_DENIED", RetryNone, "NOPERM", "The user does not have permission to run " +
		"this operation or to access this key."},

	{Busy, "BUSY", RetrySafe, "BUSY", "The server has temporarily reached a limit. Nothing was executed. " +
		"Retry after the delay given in the reply."},
	{MemoryLimit, "MEMORY_LIMIT", RetrySafe, "OOM", "The memory limit has been reached. Writes that need " +
		"more memory are rejected, but reads and deletes still work."},
	{NoSpace, "NO_SPACE", RetrySafe, "MISCONF", "There is no disk space left for the log. Writes are " +
		"rejected, but reads still work."},
	{Timeout, "TIMEOUT", RetrySafe, "ERR", "The request's deadline passed before it was executed. Nothing was done."},
	{UnknownOutcome, "UNKNOWN_OUTCOME", RetryUnknown, "ERR", "The request may or may not have taken effect."},
	{Unavailable, "UNAVAILABLE", RetrySafe, "CLUSTERDOWN", "The key's partition is currently unavailable. " +
		"Nothing was executed."},
	{ShuttingDown, "SHUTTING_DOWN", RetrySafe, "ERR", "The server is shutting down. Nothing was executed."},
	{Loading, "LOADING", RetrySafe, "LOADING", "The server is still loading its data. Nothing was executed."},
	{Corrupt, "CORRUPT", RetryNone, "ERR", "Stored data failed a checksum check. The server log names " +
		"the affected file."},
	{Internal, "INTERNAL", RetryUnknown, "ERR", "An internal server error occurred. See the server log for details."},
	{ReadOnly, "READ_ONLY", RetryNone, "READONLY", "The cluster is a standby. Writes are rejected, but " +
		"reads still work."},

	{NotLeader, "NOT_LEADER", RetrySafe, "MOVED", "Another node is the leader of the key's partition. Nothing was executed. Fetch the topology and retry there."},
	{WrongEpoch, "WRONG_EPOCH", RetrySafe, "TRYAGAIN", "The client used an outdated topology. Nothing was executed. Fetch the topology and retry."},
	{SessionExpired, "SESSION_EXPIRED", RetryUnknown, "ERR", "The session has expired, so the server " +
		"cannot determine whether this request was already executed."},
	{NeedsCoordinator, "NEEDS_COORDINATOR", RetryNone, "ERR", "The command uses keys in several " +
		"partitions. Nothing was executed. Send it to the leader of partition 0 with operation flag 32."},
	{NoReplicas, "NO_REPLICAS", RetrySafe, "NOREPLICAS", "The cluster is still forming, or the partition " +
		"has fewer voters than min-replicas. Writes are rejected, but reads still work."},
}

// Statuses returns a copy of the status table in ascending order.
func Statuses() []StatusInfo { return slices.Clone(statusTable[:]) }

// Info returns the description of s. For an unrecognized status, such as one sent by a newer
// server, it returns a placeholder whose Retry is RetryUnknown.
func (s Status) Info() StatusInfo {
	for i := range statusTable {
		if statusTable[i].Status == s {
			return statusTable[i]
		}
	}
	return StatusInfo{Status: s, Name: "STATUS_" + strconv.Itoa(int(s)), Retry: RetryUnknown, RESPCode: "ERR",
		Description: "This version does not recognize the status."}
}

// Name returns the status's documented name, such as "NOT_FOUND".
func (s Status) Name() string { return s.Info().Name }

// String returns the same value as Name.
func (s Status) String() string { return s.Info().Name }

// Retry reports whether a request that failed with this status may be retried.
func (s Status) Retry() Retry { return s.Info().Retry }

// RESPCode returns the error code for this status, which is the first word of a RESP error reply.
func (s Status) RESPCode() string { return s.Info().RESPCode }

// RemovedText is the message that a node returns, with the status Unavailable, after it has been
// removed from its cluster. Other nodes compare the whole text, so it must not change.
const RemovedText = "this node was removed from its cluster: stop it; " +
	"it can come back with a new data directory and --join"

// FormingText returns the message that explains why a new cluster does not accept writes yet.
// voters is the value of ClusterStatus.Forming.
func FormingText(voters int) string {
	return fmt.Sprintf("the new cluster does not accept writes until %d of its nodes have joined and have "+
		"replicas; if this persists, check that every node can reach the other nodes' "+
		"advertised peer addresses", voters)
}

// unknownOutcomePhrase appears in error messages for requests whose outcome is unknown. Clients
// match it, so it must not change.
const unknownOutcomePhrase = "may or may not have taken effect"

// ReportsOutage reports whether a RESP error reply means that the cluster failed to serve the
// request, because it had no leader or did not respond in time. Timeouts and unknown outcomes use
// the generic ERR code, so they have to be recognized by their text.
func ReportsOutage(reply string) bool {
	code, text, _ := strings.Cut(reply, " ")
	switch code {
	case "-CLUSTERDOWN", "-TRYAGAIN":
		return true
	case "-ERR":
		// A search that times out reports "Timeout limit" instead of a deadline.
		timedOut := strings.Contains(text, "deadline") || strings.HasPrefix(text, "Timeout limit")
		return timedOut || ReportsUnknownOutcome(text)
	}
	return false
}

// ReportsUnknownOutcome reports whether a RESP error reply indicates that the request may have
// taken effect.
func ReportsUnknownOutcome(reply string) bool { return strings.Contains(reply, unknownOutcomePhrase) }

// UnknownText returns the error message for a write whose outcome is unknown. reason may be empty.
// The message contains the phrase "may or may not have taken effect", which clients are allowed to
// match. The exception is a reason that starts with "executed, but". It is more precise than that
// phrase, so it is returned unchanged.
func UnknownText(reason string) string {
	switch {
	case strings.Contains(reason, unknownOutcomePhrase), strings.HasPrefix(reason, "executed, but "):
		return reason
	case reason == "":
		return UnknownOutcome.Description()
	}
	return "The request " + unknownOutcomePhrase + ": " + reason
}

// Description returns a short, human-readable explanation of the status.
func (s Status) Description() string { return s.Info().Description }
