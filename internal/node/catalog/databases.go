package catalog

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// Databases determines how many databases clients may use. The number always covers every database
// that has keys, whatever the node's databases setting says:
//
//   - A standalone node has all the keys, so at startup it adds as many databases as they need.
//   - No node of a cluster has all the keys, so the number is stored in the meta group, where it never
//     decreases. A node's setting only asks the cluster to raise it, and takes effect once the cluster
//     has done so.
//
// Databases is safe for concurrent use.
type Databases struct {
	DatabasesConfig
	limit  database.Limit // the number in effect
	wanted database.Limit // the number that this node asks its cluster for
	wake   chan struct{}  // wakes Run
}

// DatabasesConfig holds the dependencies of Databases.
type DatabasesConfig struct {
	Meta       *metagroup.Replica
	Partitions *partition.Set
	Dir        *datadir.Dir // nil on an in-memory node
	Logger     *slog.Logger
	OnChange   func() // called after a standalone node has raised its number
}

// NewDatabases returns a Databases that allows database.Low databases until Start is called.
func NewDatabases(c DatabasesConfig) *Databases {
	return &Databases{DatabasesConfig: c, wake: make(chan struct{}, 1)}
}

// DatabaseLimit returns the number of databases in effect.
func (d *Databases) DatabaseLimit() *database.Limit { return &d.limit }

// Start applies the node's setting. It must be called once the data has been loaded.
func (d *Databases) Start(setting int) error {
	setting = max(setting, database.Low)
	count := setting
	for _, p := range d.Partitions.Present() {
		for db := range p.Table.Databases(database.All) {
			count = max(count, db+1)
		}
	}
	if count > max(setting, d.limit.Count()) && !d.Partitions.Clustered() {
		d.Logger.Warn("using more databases than the databases setting asks for, because a higher one has keys",
			"setting", setting, "databases", count)
	}
	return d.request(count)
}

// RequestDatabases applies a new value of the node's setting. In a cluster, it takes effect later.
func (d *Databases) RequestDatabases(count int) error {
	if current := d.limit.Count(); count < current {
		return fmt.Errorf("there are %d databases, and that number cannot be lowered while the server is running", current)
	}
	return d.request(count)
}

func (d *Databases) request(count int) error {
	d.wanted.Raise(count)
	timeutil.Signal(d.wake)
	if d.Partitions.Clustered() || count <= d.limit.Count() {
		return nil
	}
	if err := d.markDirectory(); err != nil {
		return err
	}
	d.limit.Raise(count)
	d.OnChange()
	return nil
}

// markDirectory keeps older releases from opening the data directory.
func (d *Databases) markDirectory() error {
	if d.Dir == nil {
		return nil
	}
	return d.Dir.MarkHighDatabases()
}

// Observe adopts the number of databases from the meta state. It does not block.
func (d *Databases) Observe(view *meta.State) {
	d.limit.Raise(view.Databases())
	timeutil.Signal(d.wake)
}

// Run asks the cluster for the databases that this node's setting calls for. It also marks the
// data directory once the cluster has high databases. It returns when ctx is canceled.
func (d *Databases) Run(ctx context.Context) {
	const retryPause = 200 * time.Millisecond
	marked := false
	for ctx.Err() == nil {
		var err error
		if wanted := d.wanted.Count(); wanted > d.limit.Count() {
			attempt, cancel := context.WithTimeout(ctx, peers.CallTimeout)
			_, err = d.Meta.Commit(attempt, &meta.RaiseDatabases{Count: wanted})
			cancel()
		}
		if err == nil && !marked && d.limit.Count() > database.Low {
			err = d.markDirectory()
			marked = err == nil
		}
		if err != nil {
			d.Logger.Debug("cannot raise the number of databases yet", "err", err)
			timeutil.Sleep(ctx, retryPause)
			continue
		}
		select {
		case <-d.wake:
		case <-ctx.Done():
		}
	}
}
