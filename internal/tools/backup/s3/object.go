package s3

import (
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"

	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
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
	offset int64  // of window
}

func (f folder) Open(name string) (snapshot.File, error) {
	info, err := f.client.StatObject(f.ctx, f.bucket, f.prefix+name, minio.StatObjectOptions{})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", f.Path(name), f.explain(err))
	}
	return &object{folder: f, name: name, size: info.Size, etag: info.ETag}, nil
}

func (o *object) Name() string         { return o.folder.Path(o.name) }
func (o *object) Size() (int64, error) { return o.size, nil }

func (o *object) Close() error {
	o.window = nil
	return nil
}

func (o *object) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		at := offset + int64(n)
		if at >= o.size {
			return n, io.EOF
		}
		if at < o.offset || at >= o.offset+int64(len(o.window)) {
			if err := o.moveWindow(at); err != nil {
				return n, err
			}
		}
		n += copy(p[n:], o.window[at-o.offset:])
	}
	return n, nil
}

func (o *object) moveWindow(offset int64) (err error) {
	size := min(windowBytes, o.size-offset)
	if o.window == nil {
		size = min(size, headBytes)
	}
	window := o.window[:0]
	o.window = window // empty, if the download fails
	if int64(cap(window)) < size {
		window = make([]byte, size)
	}
	for range downloadAttempts {
		var again bool
		if again, err = o.download(window[:size], offset); !again {
			break
		}
	}
	if err != nil {
		return o.folder.explain(err)
	}
	o.window, o.offset = window[:size], offset
	return nil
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
