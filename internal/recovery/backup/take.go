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
	"github.com/prakashpandey/vegadb/internal/nodeclient"
)

// Cluster provides access to the cluster that is being backed up. It is implemented by
// *client.Client.
type Cluster interface {
	Topology(ctx context.Context) (client.Topology, error)
	nodeclient.Holder
	DoRaw(ctx context.Context, args [][]byte, readOnly bool, respVersion int, opts ...client.Option) ([]byte, error)
	Admin(ctx context.Context, request []byte, opts ...client.Option) ([]byte, error)
}

// Progress reports how far a backup or verification has advanced.
type Progress struct {
	Partitions int   // completed partitions
	Of         int   // total number of partitions
	Bytes      int64 // received or read so far
}

// Options configures Take. All fields are optional.
type Options struct {
	// Parallel is the number of partitions to download concurrently. The default is 2.
	Parallel int
	// Resume continues an interrupted backup, verifying and keeping the files that are already
	// complete. If the nodes no longer hold that backup's snapshots, all files are downloaded
	// again.
	Resume bool
	// RetryTimeout is how long Take keeps retrying a partition that is unavailable, for example
	// during an election. The default is one minute.
	RetryTimeout time.Duration
	// SkipExpired makes Scan omit the expired keys that the nodes have not deleted yet.
	SkipExpired bool
	// Program is the name and version of the calling tool, which is recorded in the manifest.
	Program string
	// Setup is the setup that Compose stores. Take reads it from the cluster instead.
	Setup Setup
	// Progress is called after each downloaded piece. Calls are never concurrent.
	Progress func(Progress)
	// Skipped is called for each backup that TakeNext keeps because it cannot read the manifest.
	Skipped func(dir Folder, cause error)
	Now     func() time.Time // defaults to time.Now
}

// Take writes a backup of the cluster to dir, and returns its manifest once everything is durable.
// Unless an interrupted backup is being resumed, dir must be empty or not exist; otherwise the
// error matches ErrComplete, ErrIncomplete or ErrNotEmpty. Take also returns errors from the
// cluster (as *client.Error) and from dir.
//
// After a failure, dir contains an incomplete backup that can be resumed. If no partition had been
// completed, dir is restored to its previous state instead.
func Take(ctx context.Context, db Cluster, dir Folder, o Options) (*Manifest, error) {
	t := newTaker(db, dir, o)
	if err := t.begin(ctx); err != nil {
		return nil, err
	}
	if err := t.atOneMoment(ctx, t.receiveAll); err != nil {
		return nil, t.giveUp(ctx, err)
	}
	err := t.addFunctions(ctx)
	if err == nil {
		t.m.Setup, err = t.readSetup(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, t.m.write(t.dir, partialName))
	}
	return t.finish()
}

// newTaker returns a taker, filling in defaults for any unset options.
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

// taker holds the state of a backup in progress. It writes a partial manifest, asks the cluster to
// snapshot all partitions at one point in time (see moment.go), downloads each snapshot from its
// partition's leader, and finally writes the complete manifest. The partial manifest lists the
// files received so far, so that an interrupted backup can be resumed.
type taker struct {
	db  Cluster
	dir Folder // nil for Stream and Scan
	o   Options
	// createdDir reports whether Take created dir.
	createdDir bool

	mu       sync.Mutex
	m        *Manifest // guarded by mu
	written  time.Time // guarded by mu; when the partial manifest was last written
	progress Progress  // guarded by mu
}

// checkpointEvery is the minimum interval between writes of the partial manifest. Writing it after
// every file would be too slow when there are many small files. After a crash, any files that it
// does not list are downloaded again.
const checkpointEvery = time.Second

// checkFolder classifies the destination folder, and returns an error if the backup must not be
// written there.
func (t *taker) checkFolder() (folderState, error) {
	st, err := inspect(t.dir)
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

// begin prepares the folder and its partial manifest, for either a new or a resumed backup.
func (t *taker) begin(ctx context.Context) error {
	st, err := t.checkFolder()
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

// makeFolder creates the folder if necessary and writes the partial manifest.
func (t *taker) makeFolder() (err error) {
	t.progress = Progress{Partitions: len(t.m.Files), Of: t.m.Partitions}
	t.createdDir, err = t.dir.Make()
	if err != nil {
		return fmt.Errorf("create %s: %w", t.dir, err)
	}
	return t.m.write(t.dir, partialName)
}

// resume loads the partial manifest of an interrupted backup, keeping only the files that pass
// verification.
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
	// Remove corrupt files from the manifest so that they are downloaded again.
	m.Files = slices.DeleteFunc(m.Files, func(f File) bool {
		return ctx.Err() == nil && checkFile(ctx, t.dir, m, &f, nil) != nil
	})
	t.m = m
	return ctx.Err()
}

// receiveAll downloads all missing partitions in parallel.
func (t *taker) receiveAll(ctx context.Context) error {
	missing := t.missing()
	return timeutil.Parallel(ctx, len(missing), t.o.Parallel, func(ctx context.Context, i int) error {
		return t.receiveOne(ctx, missing[i], t.receive)
	})
}

// giveUp cleans up after the failure err. It saves the partial manifest so that the backup can be
// resumed, unless the backup is new and has no files, in which case it removes the backup.
func (t *taker) giveUp(ctx context.Context, err error) error {
	if len(t.m.Files) == 0 && !t.o.Resume {
		t.release(ctx)
		return errors.Join(err, t.undo())
	}
	return errors.Join(err, t.m.write(t.dir, partialName))
}

// undo reverts the changes made by begin. If any other backup file remains, it keeps the partial
// manifest, because that file could not be recognized as part of a backup without it.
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
	if err == nil && t.createdDir {
		err = t.dir.Delete()
	}
	return err
}

// receiveOne downloads one partition and adds its file to the manifest.
func (t *taker) receiveOne(ctx context.Context, partition int, receive receiver) error {
	f, err := receive(ctx, partition)
	if err != nil {
		return fmt.Errorf("partition %d: %w", partition, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.m.add(*f)
	t.progress.Partitions++
	t.reportProgress()
	now := t.o.Now()
	if t.dir == nil || now.Sub(t.written) < checkpointEvery {
		return nil
	}
	t.written = now
	return t.m.write(t.dir, partialName)
}

// addProgress adds n bytes to the progress count. A negative n accounts for bytes that were
// discarded.
func (t *taker) addProgress(n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.progress.Bytes += n
	t.reportProgress()
}

// reportProgress calls Options.Progress. The caller must hold mu.
func (t *taker) reportProgress() {
	if t.o.Progress != nil {
		t.o.Progress(t.progress)
	}
}

// finish completes the backup by writing the final manifest.
func (t *taker) finish() (*Manifest, error) {
	t.m.Token = 0
	t.m.Completed = t.timestamp()
	if err := t.m.write(t.dir, manifestName); err != nil {
		return nil, err
	}
	// From here on the backup is complete, even if the partial manifest cannot be removed.
	if err := t.dir.Remove(partialName); err != nil {
		return nil, fmt.Errorf("the backup is complete, but %s must be removed from %s manually: %w",
			partialName, t.dir, err)
	}
	return t.m, nil
}

// timestamp returns the current time in the form used by manifests: UTC, in whole seconds.
func (t *taker) timestamp() time.Time { return t.o.Now().UTC().Truncate(time.Second) }
