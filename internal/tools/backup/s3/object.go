package s3

import (
	"fmt"
	"io"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

const (
	// windowBytes is the size of one download. Each request has a price and a delay.
	windowBytes = 8 << 20
	// headBytes is the size of the first one, because a snapshot is first read at both of its ends.
	headBytes = 64 << 10
	// downloadAttempts is for bodies that are cut off. The library repeats only requests without an answer.
	downloadAttempts = 3
)

// object implements snapshot.File. It is not safe for concurrent use.
type object struct {
	folder folder
	name   string
	size   int64
	etag   string

	window []byte // the last download
}

func (f folder) Open(name string) (snapshot.File, error) {
	info, err := f.client.StatObject(f.ctx, f.bucket, f.prefix+name, minio.StatObjectOptions{})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", f.Path(name), f.explain(err))
	}
	o := &object{folder: f, name: name, size: info.Size, etag: info.ETag}
	return backup.Pieces(f.Path(name), o.size, o.fetch), nil
}

func (o *object) fetch(offset int64) (window []byte, total int64, err error) {
	size := min(windowBytes, o.size-offset)
	if o.window == nil {
		size = min(size, headBytes)
	}
	o.window = slices.Grow(o.window[:0], int(size))[:size]
	for range downloadAttempts {
		var again bool
		if again, err = o.download(o.window, offset); !again {
			break
		}
	}
	return o.window, o.size, o.folder.explain(err)
}

// download fills p. again reports whether the store has begun to answer, and was then interrupted.
func (o *object) download(p []byte, offset int64) (again bool, err error) {
	var options minio.GetObjectOptions
	if err := options.SetRange(offset, offset+int64(len(p))-1); err != nil {
		return false, err
	}
	if o.etag != "" {
		if err := options.SetMatchETag(o.etag); err != nil {
			return false, err
		}
	}
	f := o.folder
	body, _, _, err := minio.Core{Client: f.client}.GetObject(f.ctx, f.bucket, f.prefix+o.name, options)
	if err != nil {
		return false, err
	}
	defer body.Close()
	_, err = io.ReadFull(body, p)
	return err != nil, err
}
