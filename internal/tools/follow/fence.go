package follow

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// Fence makes a primary answer NOREPLICAS to each write: it demands more replicas than any server has.
type Fence struct {
	Address  string // of the primary
	Replicas bool   // it has more replicas than the Follower, so a failover is possible
	Err      error  // why the server still accepts writes; nil: it does not
	// Undo has the settings that were changed, each with its earlier value.
	Undo [][2]string

	conn     *redis.Conn
	writable string // a replica on the way to the primary that accepts writes; empty: none
}

const (
	refuseWrites = "1000000" // as min-replicas-to-write
	defaultLag   = "10"      // of min-replicas-max-lag, whose value 0 turns the demand off
	maxChain     = 8         // replicas of replicas
)

// findPrimary connects to a server or, if that is a replica, to the primary whose writes it gets.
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
		// The address is the one that the replica uses. From here it may lead to another server.
		if err == nil && replicationID != "" && replicationID != field("master_replid") {
			err = fmt.Errorf("%s is a replica, but %s has other data: nothing was changed; follow the primary",
				followed,
				s.Address)
		}
		if err == nil && field("role") == "master" {
			f.Address = s.Address
			f.conn = c
			f.Replicas = s.Address != followed || field("slave1") != ""
			return f, nil
		}
		_ = c.Close() // only reads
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

// raise changes the settings.
func (f *Fence) raise() error {
	lag, err := f.conn.Setting("min-replicas-max-lag")
	if err == nil && lag == "0" {
		err = f.set("min-replicas-max-lag", defaultLag)
	}
	if err != nil {
		return err
	}
	return f.set("min-replicas-to-write", refuseWrites)
}

// set changes a setting, and reads it back: a proxy may answer OK and do nothing.
func (f *Fence) set(name, value string) error {
	before, err := f.conn.Setting(name)
	if err != nil {
		return err
	}
	if before == refuseWrites { // left by an interrupted switch-over
		before = "0"
	}
	_, err = f.conn.Do("CONFIG", "SET", name, value)
	if !isRefusal(err) {
		f.Undo = append(f.Undo, [2]string{name, before})
	}
	if err != nil {
		return err
	}
	now, err := f.conn.Setting(name)
	if err == nil && now != value {
		err = fmt.Errorf("%s is still %s", name, now)
	}
	return err
}

// lift undoes raise.
func (f *Fence) lift() error {
	for _, setting := range f.Undo {
		if _, err := f.conn.Do("CONFIG", "SET", setting[0], setting[1]); err != nil {
			return fmt.Errorf("%s may refuse writes now: send it CONFIG SET %s %s: %w",
				f.Address, setting[0], setting[1], err)
		}
	}
	return nil
}
