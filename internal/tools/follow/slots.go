package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file deals with a source (the Redis deployment being migrated) that runs in cluster mode. It
// discovers the primaries and their hash slots, and detects slot migrations, which a Follower
// cannot replay.

// A SlotRange is an inclusive range of cluster slots.
type SlotRange struct{ First, Last uint16 }

func covers(ranges []SlotRange, slot uint16) bool {
	return slices.ContainsFunc(ranges, func(r SlotRange) bool { return r.First <= slot && slot <= r.Last })
}

// A Shard is either a standalone source server or one primary of a source cluster.
type Shard struct {
	Server redis.Server
	Slots  []SlotRange // nil for a standalone server
}

// Shards returns the servers that together hold all of the source's data: s itself if it is
// standalone, or else the primaries of its cluster.
func Shards(ctx context.Context, s redis.Server) ([]Shard, error) {
	c, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	info, err := c.Do("INFO", "cluster")
	if err != nil {
		return nil, err
	}
	if !strings.Contains(string(info.Bulk), "cluster_enabled:1") {
		return []Shard{{Server: s}}, nil
	}
	reply, err := c.Do("CLUSTER", "SLOTS")
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(s.Address)
	var shards []Shard
	reply.Elements = slices.DeleteFunc(reply.Elements, func(e resp.Value) bool { return len(e.Elements) == 0 })
	slices.SortFunc(reply.Elements, func(a, b resp.Value) int { return cmp.Compare(a.Elements[0].N, b.Elements[0].N) })
	for _, e := range reply.Elements {
		// Each entry is [first slot, last slot, [host, port, ...], replicas...].
		if len(e.Elements) < 3 || len(e.Elements[2].Elements) < 2 {
			return nil, fmt.Errorf("CLUSTER SLOTS on %s returned an entry without a node", s.Address)
		}
		primary := e.Elements[2].Elements
		shard := Shard{Server: s}
		name := string(primary[0].Bulk)
		if name == "" || name == "?" {
			name = host // the node does not know its own address
		}
		shard.Server.Address = net.JoinHostPort(name, strconv.FormatInt(primary[1].N, 10))
		slots := SlotRange{uint16(e.Elements[0].N), uint16(e.Elements[1].N)}
		i := slices.IndexFunc(shards, func(x Shard) bool { return x.Server.Address == shard.Server.Address })
		if i < 0 {
			i = len(shards)
			shards = append(shards, shard)
		}
		shards[i].Slots = append(shards[i].Slots, slots)
	}
	if len(shards) == 0 {
		return nil, fmt.Errorf("the cluster of %s has no slots assigned", s.Address)
	}
	return shards, nil
}

// isState reports whether key holds a Follower's saved state rather than user data.
func isState(key string) bool { return strings.HasPrefix(key, statePrefix) }

// foreign reports whether a key's slot belongs to another primary. MSETEX on Valkey 9.1 can store
// such keys.
func (f *Follower) foreign(p databaseKey) bool { return !covers(f.o.Slots, p.slot()) }

// slotsSum returns a checksum of the slot ranges, or "" for a standalone server.
func slotsSum(slots []SlotRange) string {
	if slots == nil {
		return ""
	}
	sum := fnv.New64a()
	fmt.Fprint(sum, slots)
	return fmt.Sprintf("%x", sum.Sum64())
}

// errMoved stops all Followers of a cluster when its slot assignment changes (see Migration).
var errMoved = errors.New("the slots of the old cluster have changed")

// movesSlots reports whether the command is part of a slot migration. Atomic migrations replicate
// CLUSTER SYNCSLOTS and TRIMSLOTS, and migrations with MIGRATE replicate RESTORE-ASKING.
func (r *request) movesSlots() bool {
	return r.is("cluster", "trimslots", "restore-asking")
}

func sameShards(a, b []Shard) bool {
	return slices.EqualFunc(a, b, func(x, y Shard) bool {
		return x.Server.Address == y.Server.Address && slices.Equal(x.Slots, y.Slots)
	})
}

// checkSlotsStable returns an error unless every primary still owns the expected slots and no slot
// is being migrated.
func checkSlotsStable(ctx context.Context, shards []Shard) error {
	for i := range shards {
		if shards[i].Slots == nil {
			continue
		}
		if err := checkPrimary(ctx, &shards[i]); err != nil {
			return fmt.Errorf("%s: %w", shards[i].Server.Address, err)
		}
	}
	return nil
}

// checkPrimary implements checkSlotsStable for one shard, using that primary's own view of the
// cluster.
func checkPrimary(ctx context.Context, shard *Shard) error {
	view, err := Shards(ctx, shard.Server)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(view, func(s Shard) bool { return slices.Equal(s.Slots, shard.Slots) }) {
		return errMoved
	}
	c, err := shard.Server.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	nodes, err := c.Do("CLUSTER", "NODES")
	if err != nil {
		return err
	}
	if open := openSlot.FindSubmatch(nodes.Bulk); open != nil {
		return fmt.Errorf("slot %s is being moved", open[1])
	}
	if movesAtomically(c) {
		return errors.New("slots are being moved")
	}
	return nil
}

// openSlot matches a slot that is being migrated key by key. CLUSTER NODES shows it as
// "[slot->-node]" on the old owner and as "[slot-<-node]" on the new one.
var openSlot = regexp.MustCompile(`\[(\d+)-[<>]-`)

// movesAtomically reports whether an atomic slot migration is in progress. It tries the commands of
// both Redis 8.4 and Valkey 9, and ignores the errors that other servers return for them.
func movesAtomically(c *redis.Conn) bool {
	info, _ := c.Do("CLUSTER", "INFO")
	if tasks := infoField(info.Bulk, "cluster_slot_migration_active_tasks"); tasks != "" {
		return tasks != "0"
	}
	jobs, _ := c.Do("CLUSTER", "GETSLOTMIGRATIONS")
	for _, job := range jobs.Elements {
		state := string(job.Field("state").Bulk)
		if state != "" && state != "success" && state != "failed" && state != "cancelled" {
			return true
		}
	}
	return false
}
