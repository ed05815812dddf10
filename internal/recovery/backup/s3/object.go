package s3

import (
	"fmt"
	"io"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

const (
	// windowBytes is the size of each ranged download. It is large because every request adds a fee
	// and latency.
	windowBytes = 8 << 20
	// headBytes is the size of the first download. It is small because a snapshot reader starts by
	// looking at both ends of the file.
	headBytes = 64 << 10
)

// object downloads an S3 object in windows, to back a snapshot.File. It is not safe for concurrent
// use.
type object struct {
	folder folder
	name   string
	size   int64
	etag   string

	window []byte // the most recent download
}

func (f folder) Open(name string) (snapshot.File, error) {
	var info minio.ObjectInfo
	err := f.retry(func() (err error) {
		info, err = f.client.StatObject(f.ctx, f.bucket, f.prefix+name, minio.StatObjectOptions{})
		return err
	})
	o := &object{folder: f, name: name, size: info.Size, etag: info.ETag}
	// HEAD succeeds for an object in cold storage. The class alone does not settle the matter, because
	// the object may have been restored for a while, so try to read a byte.
	class := info.Metadata.Get("X-Amz-Storage-Class")
	if err == nil && o.size > 0 && (isArchival(class) || class == "INTELLIGENT_TIERING") {
		err = o.download(make([]byte, 1), 0)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", f.Path(name), err)
	}
	return backup.Pieces(f.Path(name), o.size, o.fetch), nil
}

// fetch implements backup.Fetch. It downloads the window that starts at offset, reusing the
// previous window's memory.
func (o *object) fetch(offset int64) (window []byte, total int64, err error) {
	size := min(windowBytes, o.size-offset)
	if o.window == nil {
		size = min(size, headBytes)
	}
	o.window = slices.Grow(o.window[:0], int(size))[:size]
	return o.window, o.size, o.download(o.window, offset)
}

// download fills p with the bytes at offset. It fails if the object has been replaced since it was
// opened.
func (o *object) download(p []byte, offset int64) error {
	var options minio.GetObjectOptions
	if err := options.SetRange(offset, offset+int64(len(p))-1); err != nil {
		return err
	}
	if o.etag != "" {
		if err := options.SetMatchETag(o.etag); err != nil {
			return err
		}
	}
	f := o.folder
	return f.retry(func() error {
		body, _, _, err := minio.Core{Client: f.client}.GetObject(f.ctx, f.bucket, f.prefix+o.name, options)
		if err != nil {
			return err
		}
		defer body.Close()
		_, err = io.ReadFull(body, p)
		return err
	})
}
