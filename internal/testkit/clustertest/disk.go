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
	"syscall"
	"time"
)

// disk is a separate file system for one node: ext4 in a file.
type disk struct {
	dir     string // the mount point
	ballast string // the file that fills it

	mu     sync.Mutex
	thawer *exec.Cmd // the process that will thaw it, nil while it is not frozen; guarded by mu
	melt   io.Closer // its input; guarded by mu
}

// mountPrefix is the prefix of the mount points; the process id follows.
const mountPrefix = "vegadb-disk-"

// newDisk creates and mounts a file system of about this size.
func newDisk(under string, size int64) (*disk, error) {
	sweepMounts()
	image := filepath.Join(under, "disk.img")
	dir := filepath.Join(under, mountPrefix+strconv.Itoa(os.Getpid()))
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, size), os.Mkdir(dir, 0o700))
	if err != nil {
		return nil, err
	}
	// Reserve no blocks for root, and leave no initialization for later.
	err = command("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
	if err != nil {
		return nil, err
	}
	return &disk{dir: dir, ballast: filepath.Join(dir, "ballast")}, command("mount", "-o", "loop", image, dir)
}

func canMount() error {
	if os.Geteuid() != 0 {
		return errors.New("not root")
	}
	for _, tool := range []string{"mkfs.ext4", "mount", "umount", "fsfreeze"} {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	_, err := os.Stat("/dev/loop-control")
	return err
}

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// fill uses all free space.
func (d *disk) fill() error {
	f, err := os.OpenFile(d.ballast, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for size := 1 << 20; size >= 1; {
		if _, err := f.Write(make([]byte, size)); err == nil {
			continue
		} else if !errors.Is(err, syscall.ENOSPC) {
			return err
		}
		size /= 4
	}
	if err := f.Sync(); err != nil && !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	return nil
}

// free frees the space again.
func (d *disk) free() error {
	return os.RemoveAll(d.ballast)
}

// freeze makes every write and fsync wait until thaw, or until the time is over, even if this process dies.
// A process that waits for a frozen disk cannot be killed.
func (d *disk) freeze(most time.Duration) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.thawer != nil {
		return errors.New("the disk is frozen already")
	}
	// The command unfreezes the disk when its input ends, because this process closes it or dies, or when
	// the time is over.
	thawer := exec.Command("sh", "-c", `timeout "$1" cat; fsfreeze --unfreeze "$2"`,
		"thawer", fmt.Sprintf("%.3f", most.Seconds()), d.dir)
	input, err := thawer.StdinPipe()
	if err != nil {
		return err
	}
	if err := thawer.Start(); err != nil {
		return err
	}
	d.thawer = thawer
	d.melt = input
	return command("fsfreeze", "--freeze", d.dir)
}

// thaw ends a freeze.
func (d *disk) thaw() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.thawer == nil {
		return nil
	}
	d.melt.Close()
	err := d.thawer.Wait()
	d.thawer = nil
	return err
}

// sweepMounts unmounts the disks of killed test processes.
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
		number, ours := strings.CutPrefix(filepath.Base(fields[1]), mountPrefix)
		pid, err := strconv.Atoi(number)
		if ours && err == nil && !alive(pid) {
			command("umount", "--lazy", fields[1])
		}
	}
}
