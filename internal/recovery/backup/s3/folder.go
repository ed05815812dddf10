package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

const (
	// partBytes is the size of each part of a multipart upload. S3 allows up to 10,000 parts.
	partBytes = 16 << 20
	// smallBytes is the size below which an object is uploaded in a single request.
	smallBytes = 5 << 20
)

// folder implements backup.Folder for a key prefix in a bucket. Object stores have no real
// directories, so a folder exists exactly when some object has its prefix.
type folder struct {
	ctx    context.Context
	client *minio.Client
	bucket string
	prefix string // empty, or ends with a slash
}

func (f folder) String() string { return strings.TrimSuffix(f.Path(""), "/") }
func (f folder) Path(name string) string {
	return backup.ObjectScheme + f.bucket + "/" + f.prefix + name
}

func (f folder) Sub(name string) backup.Folder {
	f.prefix += name + "/"
	return f
}

func (f folder) Make() (made bool, err error) { return false, nil }
func (f folder) Delete() error                { return nil }

// Lock is not supported, because nothing would release the lock if its holder were killed.
func (f folder) Lock() (io.Closer, error) { return nil, errors.ErrUnsupported }

func (f folder) List() (names []string, err error) {
	for object := range f.client.ListObjectsIter(f.ctx, f.bucket, minio.ListObjectsOptions{Prefix: f.prefix}) {
		if object.Err != nil {
			return nil, f.translateError(object.Err)
		}
		name := strings.TrimSuffix(strings.TrimPrefix(object.Key, f.prefix), "/")
		// Skip the empty placeholder object that web consoles create for a folder.
		if name != "" {
			names = append(names, name)
		}
	}
	if err := f.ctx.Err(); err != nil { // the listing may be incomplete
		return nil, err
	}
	slices.Sort(names)
	// An object and a subfolder can have the same name, so remove duplicates.
	return slices.Compact(names), nil
}

// errAbandoned aborts an upload after the writer has failed. The writer's own error cannot be used,
// because it might be io.EOF or io.ErrUnexpectedEOF, which minio-go would treat as the end of the
// file.
var errAbandoned = errors.New("the upload was abandoned")

// upload stores the contents of in as an object. An object smaller than smallBytes is sent in a
// single request and uses no more memory than its size. Larger objects use a multipart upload.
func (f folder) upload(name string, in io.Reader) error {
	var head bytes.Buffer
	// Read up to smallBytes. EOF means that the whole object is in head. Otherwise its size is
	// unknown, and a size of -1 makes minio-go use a multipart upload.
	size, err := io.CopyN(&head, in, smallBytes)
	switch err {
	case io.EOF:
		in = bytes.NewReader(head.Bytes())
	case nil:
		in = io.MultiReader(&head, in)
		size = -1
	default:
		return err
	}
	// The store already verifies the MD5 sum. Signing each chunk with SHA-256, which is the default
	// without TLS, would only slow the upload down.
	options := minio.PutObjectOptions{PartSize: partBytes, SendContentMd5: true, DisableContentSha256: true}
	_, err = f.client.PutObject(f.ctx, f.bucket, f.prefix+name, in, size, options)
	return f.translateError(err)
}

// Put streams the output of write to the store through a pipe. If write fails, the upload is
// aborted and no object is created.
func (f folder) Put(name string, write func(io.Writer) error) error {
	in, out := io.Pipe()
	uploaded := make(chan error, 1)
	go func() {
		err := f.upload(name, in)
		in.CloseWithError(err) // unblocks write with the error
		uploaded <- err
	}()
	if err := write(out); err != nil {
		out.CloseWithError(errAbandoned)
		<-uploaded
		return err
	}
	out.Close()
	return <-uploaded
}

func (f folder) Rename(from, to string) error {
	_, err := f.client.CopyObject(f.ctx,
		minio.CopyDestOptions{Bucket: f.bucket, Object: f.prefix + to},
		minio.CopySrcOptions{Bucket: f.bucket, Object: f.prefix + from})
	if err != nil {
		return f.translateError(err)
	}
	return f.Remove(from)
}

func (f folder) Remove(name string) error {
	err := f.translateError(f.client.RemoveObject(f.ctx, f.bucket, f.prefix+name, minio.RemoveObjectOptions{}))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// translateError converts an error from minio-go into one that tells the user what to do. It
// returns nil if err is nil.
func (f folder) translateError(err error) error {
	if err == nil {
		return nil
	}
	store := f.client.EndpointURL()
	switch code := minio.ToErrorResponse(err).Code; code {
	case minio.NoSuchKey:
		return os.ErrNotExist
	case minio.NoSuchBucket:
		return fmt.Errorf("%s has no bucket %s", store, f.bucket)
	case minio.AccessDenied, minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken":
		return fmt.Errorf("%s rejected the request (%s): check the credentials and their permissions for %s",
			store, code, f)
	case minio.NoSuchUpload, minio.InvalidPart:
		return fmt.Errorf("%s: %w (%s)", store, backup.ErrUploadLost, code)
	case minio.PreconditionFailed:
		return errors.New("the object was replaced while it was read")
	case "":
		// The error did not come from the store. Avoid %w, so that callers do not mistake a
		// connection's io.EOF for the end of a file.
		return fmt.Errorf("%s: %v", store, err)
	default:
		return fmt.Errorf("%s: %s: %v", store, code, err)
	}
}
