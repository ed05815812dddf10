//go:build unix

package clustertest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
)

// A disk is a loop-mounted file system for a single node, which a test can fill or freeze.
type disk struct {
	dir     string // the mount point
	ballast string // path of the file that fill creates

	mu          sync.Mutex
	thawer      *exec.Cmd // process that will unfreeze the disk, or nil if not frozen; guarded by mu
	thawerInput io.Closer // the thawer's standard input; guarded by mu
}

// mountPrefix starts the name of every mount point. It is followed by the ID of the test process,
// which sweepMounts uses to find abandoned mounts.
const mountPrefix = "vegadb-disk-"

// newDisk creates a file system of the given kind and of roughly the given size, and mounts it in a
// subdirectory of parent.
func newDisk(parent, kind string, size int64) (*disk, error) {
	sweepMounts()
	image := filepath.Join(parent, "disk.img")
	dir := filepath.Join(parent, mountPrefix+strconv.Itoa(os.Getpid()))
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, size), os.Mkdir(dir, 0o700))
	if err != nil {
		return nil, err
	}
	args := []string{"-q", image}
	if kind == "ext4" {
		// Do not reserve blocks for root, and initialize everything now rather than in the background.
		args = append(args, "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0")
	}
	if err := runCommand("mkfs."+kind, args...); err != nil {
		return nil, err
	}
	return &disk{dir: dir, ballast: filepath.Join(dir, "ballast")}, runCommand("mount", "-o", "loop", image, dir)
}

// canMount returns an error if this process lacks the privileges or tools to create disks.
func canMount() error {
	if os.Geteuid() != 0 {
		return errors.New("not running as root")
	}
	for _, tool := range []string{"mkfs.ext4", "mount", "umount", "fsfreeze"} {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	_, err := os.Stat("/dev/loop-control")
	return err
}

// runCommand runs a command and includes its output in the error if it fails.
func runCommand(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// fill uses up all free space by appending to the ballast file in ever smaller chunks.
func (d *disk) fill() error {
	f, err := os.OpenFile(d.ballast, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for size := 1 << 20; size >= 1; {
		if _, err := f.Write(make([]byte, size)); err == nil {
			continue
		} else if !syserr.Is(err, syserr.NoSpace) {
			return err
		}
		size /= 4
	}
	if err := f.Sync(); err != nil && !syserr.Is(err, syserr.NoSpace) {
		return err
	}
	return nil
}

// free releases the space that fill has used.
func (d *disk) free() error {
	return os.RemoveAll(d.ballast)
}

// freeze makes every write and fsync block until thaw is called, the limit expires, or this process
// dies. The automatic thaw matters because a process that is blocked on a frozen disk cannot be
// killed.
func (d *disk) freeze(limit time.Duration) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.thawer != nil {
		return errors.New("the disk is already frozen")
	}
	// The helper process unfreezes the disk when it times out or reaches the end of its input. The
	// input ends when this process closes the pipe or dies.
	thawer := exec.Command("sh", "-c", `timeout "$1" cat; fsfreeze --unfreeze "$2"`,
		"thawer", fmt.Sprintf("%.3f", limit.Seconds()), d.dir)
	input, err := thawer.StdinPipe()
	if err != nil {
		return err
	}
	if err := thawer.Start(); err != nil {
		return err
	}
	d.thawer = thawer
	d.thawerInput = input
	return runCommand("fsfreeze", "--freeze", d.dir)
}

// thaw unfreezes the disk if it is frozen.
func (d *disk) thaw() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.thawer == nil {
		return nil
	}
	d.thawerInput.Close()
	err := d.thawer.Wait()
	d.thawer = nil
	return err
}

// sweepMounts unmounts disks left behind by test processes that were killed.
func sweepMounts() {
	mounts, err := os.ReadFile("/proc/mounts")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(mounts)) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		// The second field of a line in /proc/mounts is the mount point.
		number, hasPrefix := strings.CutPrefix(filepath.Base(fields[1]), mountPrefix)
		pid, err := strconv.Atoi(number)
		if hasPrefix && err == nil && !alive(pid) {
			runCommand("umount", "--lazy", fields[1])
		}
	}
}
