package follow

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// A Fence stops the Redis primary that is being migrated from accepting writes, so that none are
// lost when clients switch over to VegaDB. It sets min-replicas-to-write higher than any server can
// satisfy, which makes every write fail with NOREPLICAS.
type Fence struct {
	Address  string // address of the primary
	Replicas bool   // it has other replicas, so it could fail over
	Err      error  // why fencing failed; nil on success
	// Undo lists the settings that were changed, as pairs of name and previous value.
	Undo [][2]string

	conn *redis.Conn
	// writable is the address of a writable replica between the Follower and the primary, if there
	// is one.
	writable string
}

const (
	rejectWrites = "1000000" // value for min-replicas-to-write
	// defaultLag replaces a min-replicas-max-lag of 0, which would disable the replica check.
	defaultLag = "10"
	maxChain   = 8 // maximum depth of chained replicas
)

// findPrimary connects to the primary that supplies the writes of s. That is s itself unless s is a
// replica, in which case findPrimary follows the replication chain.
func findPrimary(ctx context.Context, s redis.Server) (*Fence, error) {
	f := &Fence{}
	followed := s.Address
	replicationID := ""
	for range maxChain {
		c, err := s.Dial(ctx)
		if err != nil && replicationID != "" {
			err = fmt.Errorf("%s is a replica, and its primary %s cannot be fenced (%v): nothing was changed", followed,
				s.Address, err)
		}
		if err != nil {
			return nil, err
		}
		info, err := c.Do("INFO", "replication")
		field := func(name string) string { return infoField(info.Bulk, name) }
		// The address came from the replica and may resolve to a different server from here, so
		// verify the replication ID.
		if err == nil && replicationID != "" && replicationID != field("master_replid") {
			err = fmt.Errorf("%s is a replica, but %s holds different data: nothing was changed; follow "+
				"the primary instead",
				followed,
				s.Address)
		}
		if err == nil && field("role") == "master" {
			f.Address = s.Address
			f.conn = c
			// The primary has a real replica if we reached it through one, or if INFO lists a
			// second replica (slave1) besides the Follower.
			f.Replicas = s.Address != followed || field("slave1") != ""
			return f, nil
		}
		_ = c.Close() // the connection was only used for reads
		if err != nil {
			return nil, err
		}
		if cmp.Or(field("slave_read_only"), field("replica_read_only")) == "0" {
			f.writable = s.Address
		}
		replicationID = field("master_replid")
		s.Address = net.JoinHostPort(field("master_host"), field("master_port"))
	}
	return nil, fmt.Errorf("%s is a replica without a primary: nothing was changed", followed)
}

// raise activates the fence by changing the primary's settings.
func (f *Fence) raise() error {
	lag, err := f.conn.Setting("min-replicas-max-lag")
	if err == nil && lag == "0" {
		err = f.set("min-replicas-max-lag", defaultLag)
	}
	if err != nil {
		return err
	}
	return f.set("min-replicas-to-write", rejectWrites)
}

// set changes a setting and reads it back, because a proxy might reply OK without applying it.
func (f *Fence) set(name, value string) error {
	previous, err := f.conn.Setting(name)
	if err != nil {
		return err
	}
	if previous == rejectWrites { // left over from an interrupted switch-over
		previous = "0"
	}
	_, err = f.conn.Do("CONFIG", "SET", name, value)
	// After a connection error, the setting may still have changed, so it must be restored as well.
	if !isErrorReply(err) {
		f.Undo = append(f.Undo, [2]string{name, previous})
	}
	if err != nil {
		return err
	}
	current, err := f.conn.Setting(name)
	if err == nil && current != value {
		err = fmt.Errorf("%s is still %s", name, current)
	}
	return err
}

// lift restores the settings that raise changed.
func (f *Fence) lift() error {
	for _, setting := range f.Undo {
		if _, err := f.conn.Do("CONFIG", "SET", setting[0], setting[1]); err != nil {
			return fmt.Errorf("%s may now be rejecting writes: send it CONFIG SET %s %s: %w",
				f.Address, setting[0], setting[1], err)
		}
	}
	return nil
}
