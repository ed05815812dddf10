package console

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
)

// This file serves backups. A script posts to /console/backup and reads the archive. The page cannot
// do that, because it would have to hold the archive in memory, and it learns nothing about a
// download that it leaves to the browser. It therefore creates a Download, lets the browser fetch
// that download's file, and polls the download's state.

const (
	// streamWriteTimeout is the time that the browser has to accept each write of a long-running
	// response, such as a backup.
	streamWriteTimeout = time.Minute
	// downloadStartTimeout is the time that the browser has to request a download's file.
	downloadStartTimeout = 30 * time.Second
	// maxDownloads is the number of downloads whose state the console remembers.
	maxDownloads = 16
)

var (
	errSending     = errors.New("this node is already sending a backup")
	errUnavailable = errors.New("the cluster is unavailable, and a backup needs every partition")
	errNotStarted  = errors.New("the browser did not start the download")
	errCanceled    = errors.New("the download was canceled or lost its connection")
	errNoDownload  = errors.New("the node does not know this download, perhaps because it has restarted")
)

// The states of a Download.
const (
	downloadWaiting = "waiting"
	downloadSending = "sending"
	downloadSent    = "sent"
	downloadFailed  = "failed"
)

// A Download describes a backup that the page has requested.
type Download struct {
	ID    string `json:"id"`
	File  string `json:"file"`
	State string `json:"state"`
	Bytes int64  `json:"bytes"` // sent so far
	Error string `json:"error,omitempty"`

	user    string
	created time.Time
}

func (d *Download) fail(err error) {
	d.State = downloadFailed
	d.Error = err.Error()
}

// downloads holds the most recent downloads.
type downloads struct {
	mu     sync.Mutex
	recent []*Download // guarded by mu, as are the fields of each Download; oldest first
}

func (s *downloads) add(d Download) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.recent) == maxDownloads {
		// Only one download is being sent at a time, so there is always another one to forget.
		i := slices.IndexFunc(s.recent, func(d *Download) bool { return d.State != downloadSending })
		s.recent = slices.Delete(s.recent, i, i+1)
	}
	s.recent = append(s.recent, &d)
}

// update calls change with the download that a request names, and returns a copy of the result. It
// returns false if the request's user has no such download.
func (s *downloads) update(r *http.Request, change func(*Download)) (Download, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.recent {
		if d.ID == r.PathValue("id") && d.user == userOf(r).Name {
			change(d)
			return *d, true
		}
	}
	return Download{}, false
}

// reserveBackup checks that the request's user may take a backup and that this node is not sending
// one. If it returns true, the caller must unlock c.sending. Otherwise it has written an error
// response.
func (c *Console) reserveBackup(w http.ResponseWriter, r *http.Request) bool {
	if user := userOf(r); !user.MayAdmin() {
		http.Error(w, user.Deny(r.URL.Path, auth.Administer).Error(), http.StatusForbidden)
		return false
	}
	// A backup contains all data, so the console setting must allow reading.
	if !c.mayRead(w) {
		return false
	}
	if !c.sending.TryLock() {
		http.Error(w, errSending.Error(), http.StatusTooManyRequests)
		return false
	}
	return true
}

func (c *Console) backupName() string {
	return "vegadb-" + c.opts.Clock().UTC().Format("2006-01-02T150405") + ".tar"
}

// backup serves /console/backup. It streams a backup of all partitions as a tar archive.
func (c *Console) backup(w http.ResponseWriter, r *http.Request) {
	if !c.reserveBackup(w, r) {
		return
	}
	defer c.sending.Unlock()
	setAttachment(w, c.backupName())
	began := false
	err := c.sendBackup(w, r, func(int) { began = true })
	switch {
	case err == nil:
	case began:
		// Abort the response, so that the client does not mistake a partial archive for a complete one.
		panic(http.ErrAbortHandler)
	default:
		w.Header().Del("Content-Disposition")
		fail(w, err)
	}
}

// createDownload serves POST /console/downloads. It rejects a backup that is known to be impossible,
// so that the user does not wait for it to time out.
func (c *Console) createDownload(w http.ResponseWriter, r *http.Request) {
	if !readJSON(w, r, &struct{}{}, maxRequestBytes) || !c.reserveBackup(w, r) {
		return
	}
	c.sending.Unlock()
	if c.opts.Source.Facts().Cluster != nil {
		v, err := c.status(r.Context(), true)
		if err == nil && status.Evaluate(v.Status).Verdict == status.Unavailable {
			err = errUnavailable
		}
		if err != nil {
			fail(w, err)
			return
		}
	}
	d := Download{ID: rand.Text(), File: c.backupName(), State: downloadWaiting}
	d.user = userOf(r).Name
	d.created = c.opts.Clock()
	c.downloads.add(d)
	writeJSON(w, d)
}

// downloadState serves GET /console/downloads/{id}.
func (c *Console) downloadState(w http.ResponseWriter, r *http.Request) {
	d, ok := c.downloads.update(r, func(d *Download) {
		if d.State == downloadWaiting && c.opts.Clock().Sub(d.created) > downloadStartTimeout {
			d.fail(errNotStarted)
		}
	})
	if !ok {
		http.Error(w, errNoDownload.Error(), http.StatusNotFound)
		return
	}
	writeJSON(w, d)
}

// downloadFile serves GET /console/downloads/{id}/file. It serves each download only once, because
// browsers retry a failed download without telling the user.
func (c *Console) downloadFile(w http.ResponseWriter, r *http.Request) {
	permitted := c.permissions(userOf(r)).Backup
	began := false
	d, _ := c.downloads.update(r, func(d *Download) {
		switch {
		case d.State != downloadWaiting:
		case !permitted:
			d.fail(errors.New("you no longer have permission to take a backup"))
		case !c.sending.TryLock():
			d.fail(errSending)
		default:
			d.State = downloadSending
			began = true
		}
	})
	if !began {
		http.Error(w, "this download is no longer available", http.StatusGone)
		return
	}
	defer c.sending.Unlock()
	// Send the headers now, so that the browser lists the download and the user can cancel it.
	setAttachment(w, d.File)
	w.Write(nil)
	_ = http.NewResponseController(w).Flush() // the next write reports any error
	err := c.sendBackup(w, r, func(n int) {
		c.downloads.update(r, func(d *Download) { d.Bytes += int64(n) })
	})
	c.downloads.update(r, func(d *Download) {
		d.State = downloadSent
		if err != nil {
			d.fail(err)
		}
	})
	if err != nil {
		panic(http.ErrAbortHandler) // makes the browser discard the partial archive
	}
}

func setAttachment(w http.ResponseWriter, name string) {
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name))
}

// sendBackup writes a backup to w, and calls progress with the size of each write.
func (c *Console) sendBackup(w http.ResponseWriter, r *http.Request, progress func(bytes int)) error {
	c.opts.Logger.Info("starting a backup from the console", "user", userOf(r).Name, "remote", r.RemoteAddr)
	err := c.opts.Backup(r.Context(), progressWriter{streamingWriter{w}, progress})
	if err == nil {
		return http.NewResponseController(w).Flush()
	}
	c.opts.Logger.Warn("backup from the console failed", "error", err)
	if errors.Is(r.Context().Err(), context.Canceled) {
		return errCanceled
	}
	return err
}

// progressWriter reports the size of each write.
type progressWriter struct {
	w        io.Writer
	progress func(bytes int)
}

func (p progressWriter) Write(data []byte) (int, error) {
	n, err := p.w.Write(data)
	p.progress(n)
	return n, err
}

// streamingWriter is a writer for a response that may take arbitrarily long. It extends the write
// deadline before every write, so the response continues as long as the browser keeps reading.
type streamingWriter struct{ w http.ResponseWriter }

func (p streamingWriter) Write(data []byte) (int, error) {
	if err := http.NewResponseController(p.w).SetWriteDeadline(time.Now().Add(streamWriteTimeout)); err != nil {
		return 0, err
	}
	return p.w.Write(data)
}
