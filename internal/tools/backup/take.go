package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
)

// Cluster is the cluster to back up. *client.Client implements it.
type Cluster interface {
	Topology(ctx context.Context) (client.Topology, error)
	rawclient.Holder
	DoRaw(ctx context.Context, args [][]byte, readOnly bool, respVersion int, opts ...client.Option) ([]byte, error)
}

// Progress is the progress of a backup or a verification.
type Progress struct {
	Partitions int   // completed partitions
	Of         int   // total number of partitions
	Bytes      int64 // received or read so far
}

// Options configure Take. All fields are optional.
type Options struct {
	// Parallel is the number of partitions that are received at the same time. Default 2.
	Parallel int
	// Resume continues an interrupted backup: files that are already complete are verified and kept. If the
	// nodes no longer have the snapshots of its moment, all files are received again.
	Resume bool
	// RetryTimeout is how long Take retries a partition that is not available, for example during an election.
	// Default one minute.
	RetryTimeout time.Duration
	// Program is the name and version of the program, for the manifest.
	Program string
	// Progress is called after each piece, from one goroutine at a time.
	Progress func(Progress)
	Now      func() time.Time // default: time.Now
}

// Take writes a backup of the cluster to dir. dir must be empty or missing, unless an interrupted backup is
// resumed. Take returns the manifest when everything is durable. After an error, dir contains an incomplete
// backup, or, if no partition was complete, its previous content. Errors: ErrComplete, ErrIncomplete,
// ErrNotEmpty, errors of the cluster (*client.Error) and of dir.
func Take(ctx context.Context, db Cluster, dir Folder, o Options) (*Manifest, error) {
	t := newTaker(db, dir, o)
	if err := t.begin(ctx); err != nil {
		return nil, err
	}
	if err := t.atOneMoment(ctx, t.all); err != nil {
		return nil, t.giveUp(ctx, err)
	}
	if err := t.addFunctions(ctx); err != nil {
		return nil, errors.Join(err, t.m.write(t.dir, partialName))
	}
	return t.finish()
}

// newTaker applies the defaults of the options.
func newTaker(db Cluster, dir Folder, o Options) *taker {
	if o.Parallel <= 0 {
		o.Parallel = 2
	}
	if o.RetryTimeout <= 0 {
		o.RetryTimeout = time.Minute
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &taker{db: db, dir: dir, o: o, m: &Manifest{}}
}

func (t *taker) newManifest(topology *client.Topology) *Manifest {
	return &Manifest{Format: formatName, Version: formatVersion, ClusterID: topology.ClusterID, Epoch: topology.Epoch,
		Partitions: len(topology.Partitions), Begun: t.timestamp(), Program: t.o.Program}
}

// taker is the state of one call of Take.
type taker struct {
	db  Cluster
	dir Folder // nil in Stream
	o   Options
	// made is true if Take has created dir.
	made bool

	mu       sync.Mutex
	m        *Manifest // guarded by mu
	written  time.Time // guarded by mu; when the partial manifest was last written
	progress Progress  // guarded by mu
}

// noteEvery is the time between two writes of the partial manifest. Writing it after each file would be too
// slow with many small files. After a crash, files that are missing in it are received again.
const noteEvery = time.Second

// lookAtFolder returns an error unless the backup may be written to its folder.
func (t *taker) lookAtFolder() (state, error) {
	st, err := look(t.dir)
	switch {
	case err != nil:
	case st == complete:
		err = fmt.Errorf("%s %w", t.dir, ErrComplete)
	case st == unrelatedFiles:
		err = fmt.Errorf("%s %w, and its files do not belong to a backup", t.dir, ErrNotEmpty)
	case st == incomplete && !t.o.Resume:
		err = fmt.Errorf("%s %w", t.dir, ErrIncomplete)
	}
	return st, err
}

// begin creates the directory and its partial manifest, or resumes an existing backup.
func (t *taker) begin(ctx context.Context) error {
	st, err := t.lookAtFolder()
	if err != nil {
		return err
	}
	topology, err := t.db.Topology(ctx)
	if err != nil {
		return err
	}
	if st == incomplete {
		if err := t.resume(ctx, &topology); err != nil {
			return err
		}
	} else {
		t.m = t.newManifest(&topology)
	}
	return t.makeFolder()
}

// makeFolder creates the directory and its partial manifest.
func (t *taker) makeFolder() (err error) {
	t.progress = Progress{Partitions: len(t.m.Files), Of: t.m.Partitions}
	t.made, err = t.dir.Make()
	if err != nil {
		return fmt.Errorf("make %s: %w", t.dir, err)
	}
	return t.m.write(t.dir, partialName)
}

// resume keeps the files that are complete and valid.
func (t *taker) resume(ctx context.Context, topology *client.Topology) error {
	m, err := readManifest(t.dir, partialName)
	if err != nil {
		return err
	}
	if m.ClusterID != topology.ClusterID {
		return fmt.Errorf("%s contains a backup of cluster %.8s with %d partitions, "+
			"but this is cluster %.8s with %d: choose another directory",
			t.dir, m.ClusterID, m.Partitions, topology.ClusterID, len(topology.Partitions))
	}
	// Damaged files will be received again.
	m.Files = slices.DeleteFunc(m.Files, func(f File) bool {
		return ctx.Err() == nil && checkFile(ctx, t.dir, m, &f, nil) != nil
	})
	t.m = m
	return ctx.Err()
}

// all receives the missing partitions.
func (t *taker) all(ctx context.Context) error {
	missing := t.missing()
	return timeutil.Parallel(ctx, len(missing), t.o.Parallel, func(ctx context.Context, i int) error {
		return t.one(ctx, missing[i], t.receive)
	})
}

// giveUp leaves a backup that can be resumed, or nothing if it has no file.
func (t *taker) giveUp(ctx context.Context, err error) error {
	if len(t.m.Files) == 0 && !t.o.Resume {
		t.release(ctx)
		return errors.Join(err, t.undo())
	}
	return errors.Join(err, t.m.write(t.dir, partialName))
}

// undo reverts the changes of begin. If another file of the backup is left, it leaves the partial
// manifest too: without one, the file could not be identified.
func (t *taker) undo() error {
	names, err := t.dir.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		if name != partialName && !strings.HasPrefix(name, ".") {
			return nil
		}
	}
	err = t.dir.Remove(partialName)
	if err == nil && t.made {
		err = t.dir.Delete()
	}
	return err
}

// one receives a partition and adds it to the manifest.
func (t *taker) one(ctx context.Context, partition int, receive receiver) error {
	f, err := receive(ctx, partition)
	if err != nil {
		return fmt.Errorf("partition %d: %w", partition, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.m.add(*f)
	t.progress.Partitions++
	t.tell()
	now := t.o.Now()
	if t.dir == nil || now.Sub(t.written) < noteEvery {
		return nil
	}
	t.written = now
	return t.m.write(t.dir, partialName)
}

// received adds n received bytes. n is negative if bytes are discarded.
func (t *taker) received(n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.progress.Bytes += n
	t.tell()
}

// tell calls Options.Progress. mu is held.
func (t *taker) tell() {
	if t.o.Progress != nil {
		t.o.Progress(t.progress)
	}
}

// finish publishes the manifest.
func (t *taker) finish() (*Manifest, error) {
	t.m.Token = 0
	t.m.Completed = t.timestamp()
	if err := t.m.write(t.dir, manifestName); err != nil {
		return nil, err
	}
	// The backup is complete, even if removing this file fails.
	if err := t.dir.Remove(partialName); err != nil {
		return nil, fmt.Errorf("the backup is complete; remove %s from %s by hand: %w", partialName, t.dir, err)
	}
	return t.m, nil
}

// timestamp returns the time as a manifest has it.
func (t *taker) timestamp() time.Time { return t.o.Now().UTC().Truncate(time.Second) }
