package follow

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file keeps VegaDB's function libraries equal to the source's, and compares them.
//
// The libraries of a standalone source come from its snapshot and its FUNCTION commands. If such a
// command fails, or may already have been executed, the libraries are stale and are fetched from
// the source. In a source cluster, each primary has its own libraries and VegaDB needs their union,
// so every change makes them stale.
//
// A library that VegaDB rejects is not saved as an Omission, because the comparison finds it.

// libraries maps the names of function libraries to their code.
type libraries map[string]string

// readLibraries returns a server's libraries. The user needs no permission for FUNCTION LIST if INFO
// shows that there are none, or if the server is too old to have functions.
func readLibraries(ctx context.Context, server *redis.Server) (libraries, error) {
	list, err := server.Do(ctx, "FUNCTION", "LIST", "WITHCODE")
	if isRejection(err) {
		info, infoErr := server.Do(ctx, "INFO", "memory")
		n := infoField(info.Bulk, "number_of_libraries")
		tooOld := infoErr == nil && n == "" && resp.ErrorClass(err) == "ERR"
		if n == "0" || tooOld {
			return libraries{}, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("FUNCTION LIST on %s: %w", server.Address, err)
	}
	all := libraries{}
	for _, l := range list.Elements {
		all[string(l.Field("library_name").Bulk)] = string(l.Field("library_code").Bulk)
	}
	return all, nil
}

// unionOfLibraries returns the libraries of all shards. If two shards disagree about a library, the
// last one wins, and its name is in conflicts.
func unionOfLibraries(ctx context.Context, shards []Shard) (all libraries, conflicts map[string]bool, err error) {
	all = libraries{}
	conflicts = map[string]bool{}
	for i := range shards {
		own, err := readLibraries(ctx, &shards[i].Server)
		if err != nil {
			return nil, nil, err
		}
		for name, code := range own {
			if other, known := all[name]; known && other != code {
				conflicts[name] = true
			}
			all[name] = code
		}
	}
	return all, conflicts, nil
}

// compareLibraries describes each library that differs between the source and VegaDB. It also
// returns the number of the source's libraries.
func compareLibraries(
	ctx context.Context, shards []Shard, target *redis.Server,
) (n int, different []string, err error) {
	old, conflicts, err := unionOfLibraries(ctx, shards)
	if err != nil {
		return 0, nil, err
	}
	vega, err := readLibraries(ctx, target)
	if isRejection(err) && len(old) == 0 {
		return 0, nil, nil // nothing can be missing, so do not demand the permission
	}
	if err != nil {
		return 0, nil, err
	}
	report := func(name, what string) {
		different = append(different, fmt.Sprintf("function library %.100q: %s", name, what))
	}
	for name, code := range old {
		switch copied, exists := vega[name]; {
		case conflicts[name]:
			report(name, "its code differs between the old primaries")
		case !exists:
			report(name, "missing in VegaDB")
		case copied != code:
			report(name, "its code is different")
		}
	}
	for name := range vega {
		if _, exists := old[name]; !exists {
			report(name, "only in VegaDB")
		}
	}
	slices.Sort(different)
	return len(old), different, nil
}

// checkOwnLibraries returns an error if the first copy would delete a library from VegaDB.
func (m *Migration) checkOwnLibraries(ctx context.Context, shards []Shard) error {
	if started, err := Started(ctx, shards, m.Target); started || err != nil || m.Replace {
		return err
	}
	vega, err := readLibraries(ctx, &m.Target)
	if isRejection(err) {
		return nil // a Follower cannot delete a library that it cannot list
	}
	if err != nil || len(vega) == 0 {
		return err
	}
	old, _, err := unionOfLibraries(ctx, shards)
	if err != nil {
		return err
	}
	for name := range vega {
		if _, exists := old[name]; !exists {
			return fatalError{fmt.Errorf("VegaDB already has the function library %q, which the old server "+
				"lacks: use --replace to delete it", name)}
		}
	}
	return nil
}

// librarySources lists the servers whose libraries VegaDB must have. The Followers of a cluster
// share one value.
type librarySources struct {
	shards []Shard
	mu     sync.Mutex // held during a repair, so that an older union cannot replace a newer one
}

// repairLibraries copies the source's current libraries if VegaDB's are stale. FUNCTION commands
// that the Follower has not reached yet may then be applied again. They either lead to the same
// libraries, or fail and cause another repair.
func (f *Follower) repairLibraries() {
	if !f.staleLibraries || time.Now().Before(f.fetchAfter) {
		return
	}
	f.target.drain()
	f.librarySources.mu.Lock()
	defer f.librarySources.mu.Unlock()
	all, _, err := unionOfLibraries(f.ctx, f.librarySources.shards)
	if err == nil {
		err = f.replaceLibraries(slices.Collect(maps.Values(all)))
	}
	f.staleLibraries = err != nil && !isRejection(err)
	if err != nil && f.ctx.Err() == nil {
		f.o.Logf("the function libraries could not be copied: %v", err)
		f.fetchAfter = time.Now().Add(time.Second)
	}
}

// replaceLibraries makes VegaDB hold exactly the libraries with the given code, except for those
// that it rejects.
func (f *Follower) replaceLibraries(wanted []string) error {
	present, err := readLibraries(f.ctx, &f.o.Target)
	if isRejection(err) && len(wanted) == 0 {
		return nil // as in compareLibraries
	}
	if err != nil {
		return err
	}
	// Delete first, because a function may have moved to another library.
	for name, code := range present {
		if i := slices.Index(wanted, code); i >= 0 {
			wanted = slices.Delete(wanted, i, i+1)
		} else if _, err := f.o.Target.Do(f.ctx, "FUNCTION", "DELETE", name); err != nil {
			return err
		}
	}
	for _, code := range wanted {
		_, err := f.o.Target.Do(f.ctx, "FUNCTION", "LOAD", "REPLACE", code)
		if isRejection(err) {
			header, _, _ := strings.Cut(code, "\n")
			f.o.Logf("not copied: the function library %.60q: %v", header, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// isRejection reports whether err is an error reply that a retry would receive too.
func isRejection(err error) bool {
	class := resp.ErrorClass(err)
	return class == "ERR" || class == "NOPERM"
}
