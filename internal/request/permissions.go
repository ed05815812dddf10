package request

import (
	"bytes"
	"cmp"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file checks permissions for each kind of request. The access rules themselves are Redis
// ACLs, which package auth implements.
//
// A Redis command is checked directly, using its entry in the command table (command.Spec). The
// operations of VegaDB's native binary protocol have no ACL names of their own, so each is checked
// as an equivalent action. For example, a native PUT requires the same permission as SET (see
// ActionOf).
//
// A nil Caller.User means that no checks are needed. Keys are in stored form, which includes a
// prefix for their database.

// Check returns an error if the caller is not allowed to run a command, or if the command's
// arguments are too large. Every command goes through either Check or CheckIn, whether it is sent
// on its own, in a transaction or from a script. maxValue is the value of the max-value-bytes
// setting.
func (r *Request) Check(spec *command.Spec, args [][]byte, maxValue int64) error {
	if spec.Kind == command.KindEngine && writesToStandby(spec, args) && !r.Permissions().MayAdmin() {
		return r.User.Deny(spec.FullName(), auth.Administer)
	}
	if r.User != nil && !r.User.AllowsOnFastPath(spec, args) {
		db := r.Database
		if r.Form == Transaction || r.Form == AllOrNothing {
			// An earlier SELECT in the transaction may change the database, so the command is
			// checked again when it runs.
			db = auth.AnyDatabase
		}
		if err := r.User.Authorize(spec, args, db); err != nil {
			return err
		}
	}
	return spec.Validate(args, maxValue)
}

// CheckAt is like Check, but also rejects a command that the cluster cannot run until it has been
// upgraded to a newer version. Backends, which execute requests, use this variant.
func (r *Request) CheckAt(version *clusterversion.Gate, cmd *Command, maxValue int64) error {
	if err := r.Check(cmd.Spec, cmd.Args, maxValue); err != nil {
		return err
	}
	return cmd.Spec.CheckVersion(cmd.Args, version.Current(), version)
}

// CheckIn is like Request.Check, but for a command that runs with database db selected.
func (c *Caller) CheckIn(db int, spec *command.Spec, args [][]byte, maxValue int64) error {
	if c.User != nil && !c.User.AllowsOnFastPath(spec, args) {
		if err := c.User.Authorize(spec, args, db); err != nil {
			return err
		}
	}
	return spec.Validate(args, maxValue)
}

// writesToStandby reports whether a command is one of those used to copy changes into a standby,
// which is a cluster that mirrors another cluster. These commands require administrator
// permissions, because they bypass other checks. For example, VEGA REPLAY applies a list of the
// other cluster's writes without authorizing them individually.
func writesToStandby(spec *command.Spec, args [][]byte) bool {
	restoresFunctions := len(args) == 4 && spec.Tag == command.TagFunctionRestore
	return spec.Tag == command.TagVegaReplay || (restoresFunctions && bytes.EqualFold(args[3], []byte("replay")))
}

// Permissions returns the caller's user, or an unrestricted user if no permission checks are
// needed.
func (c *Caller) Permissions() *auth.User { return cmp.Or(c.User, auth.Everybody()) }

// MayGet reports whether the caller may read the given stored key with a native GET.
func (c *Caller) MayGet(key []byte) bool { return c.User == nil || c.User.MayOnKey(auth.Get, key, 0) }

// MayExecute reports whether the caller has permission to execute a native operation on a key.
func (c *Caller) MayExecute(op *Op) bool { return c.User == nil || mayExecute(c.User, op) }

// Deny returns the error for an op that MayGet or MayExecute has rejected.
func (c *Caller) Deny(op *Op) error { return c.User.DenyKey(NameOf(op.Code), op.Key) }

// NameOf returns the name of a native operation as it appears in permission errors and logs, such
// as "native.PUT".
func NameOf(op wire.Op) string { return "native." + op.Name() }

// mayExecute reports whether user may execute op. A write that returns the old value also requires
// read access, and a PUT of a serialized value is checked like RESTORE.
func mayExecute(user *auth.User, op *Op) bool {
	var extraUse auth.KeyUse
	if op.Flags&wire.WriteReturnOld != 0 {
		extraUse = auth.UseRead
	}
	action := ActionOf(op.Code)
	if op.Code == wire.OpPut && op.Flags&wire.WriteDumped != 0 {
		action = auth.Restore
	}
	return user.MayOnKey(action, op.Key, extraUse)
}

// ActionOf returns the ACL action that a native operation is checked against. Operations that are
// not listed here require administrator permissions.
func ActionOf(op wire.Op) auth.Action {
	switch op {
	case wire.OpGet, wire.OpGetBatch, wire.OpWatch:
		return auth.Get
	case wire.OpHistory:
		return auth.Sync
	case wire.OpPut, wire.OpWriteBatch:
		return auth.Set
	case wire.OpDelete:
		return auth.Delete
	case wire.OpIncrement:
		return auth.Increment
	case wire.OpExpire:
		return auth.Expire
	case wire.OpPersist:
		return auth.Persist
	case wire.OpScan, wire.OpMemory:
		return auth.Scan
	case wire.OpCount:
		return auth.Count
	case wire.OpFlush:
		return auth.Flush
	case wire.OpSnapshot:
		return auth.Snapshot
	case wire.OpPublish:
		return auth.Publish
	case wire.OpStats:
		return auth.Statistics
	}
	return auth.Administer
}

// ScanShows reports whether a native SCAN with the given flags may return an entry to user. typed
// is true if the entry's value is not a string.
func ScanShows(user *auth.User, flags uint8, key []byte, typed bool) bool {
	switch {
	case flags&wire.ScanKeysOnly != 0:
		return user.SeesKey(key)
	case typed:
		return user.MayOnKey(auth.Dump, key, 0)
	}
	return user.MayOnKey(auth.Get, key, 0)
}

// authorizeWatch returns an error unless user may read every key that a native WATCH (which waits
// for changes to a key or prefix) could reveal. A watch on a prefix also reveals the keys' names.
func authorizeWatch(user *auth.User, key []byte, isPrefix bool) error {
	name := NameOf(wire.OpWatch)
	switch {
	case !isPrefix && !user.MayOnKey(auth.Get, key, 0):
		return user.DenyKey(name, key)
	case isPrefix && !user.MayOnPrefix(auth.Get, key):
		return user.DenyKey(name, []byte(string(key)+"*"))
	case isPrefix && !user.MayOnPrefix(auth.Scan, key):
		denial := user.Deny(name, auth.Scan)
		denial.Needs += " to watch a prefix"
		return denial
	}
	return nil
}

// MayReadPast reports whether user may read values that have been overwritten or deleted. Like a
// Redis replica, such a user receives every write to every key, so this requires SYNC.
func MayReadPast(user *auth.User) bool {
	return user.May(auth.Sync) && user.MayOnPrefix(auth.Get, nil) && user.MayOnPrefix(auth.Dump, nil)
}

// AuthorizeHistory returns an error unless user may read the change log.
func AuthorizeHistory(user *auth.User) error {
	if MayReadPast(user) {
		return nil
	}
	denial := user.Deny(NameOf(wire.OpHistory), auth.Sync)
	denial.Needs += ", and +get and +dump on all keys in all databases"
	return denial
}

// MayStillWatch rechecks a client's permission to read a key or prefix after its native WATCH or
// HISTORY request has waited, since the permissions may have changed in the meantime.
func MayStillWatch(client Client, op wire.Op, key []byte, isPrefix bool) error {
	switch user := client.CurrentUser(); {
	case user == nil:
		return ErrUserRemoved
	case op == wire.OpHistory:
		return AuthorizeHistory(user)
	default:
		return authorizeWatch(user, key, isPrefix)
	}
}

// AuthorizeMemoryScan returns an error unless user may both list keys and query their memory usage.
func AuthorizeMemoryScan(user *auth.User) error {
	for _, action := range []auth.Action{auth.Scan, auth.MemoryUsage} {
		if !user.May(action) {
			return user.Deny(NameOf(wire.OpMemory), action)
		}
	}
	return nil
}
