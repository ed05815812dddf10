package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// folder implements backup.ObjectFolder for a key prefix in a bucket. Object stores have no real
// directories, so a folder exists exactly when some object has its prefix.
type folder struct {
	ctx    context.Context
	client *minio.Client
	bucket string
	prefix string // empty, or ends with a slash

	retryFor time.Duration // see retry
	state    *storeState
}

func newFolder(ctx context.Context, client *minio.Client, bucket, prefix string) backup.ObjectFolder {
	return folder{
		ctx: ctx, client: client, bucket: bucket, prefix: prefix,
		retryFor: retryTimeout, state: new(storeState),
	}
}

func (f folder) FailingFast() backup.Folder {
	f.retryFor = 0
	return f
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

func (f folder) List() ([]string, error)         { return f.list(true) }
func (f folder) ListReadable() ([]string, error) { return f.list(false) }

func (f folder) list(withCold bool) (names []string, err error) {
	err = f.retry(func() error {
		names = nil
		for object := range f.client.ListObjectsIter(f.ctx, f.bucket, minio.ListObjectsOptions{Prefix: f.prefix}) {
			if object.Err != nil {
				return object.Err
			}
			name := strings.TrimSuffix(strings.TrimPrefix(object.Key, f.prefix), "/")
			// Skip the empty placeholder object that web consoles create for a folder.
			if name != "" && (withCold || !isArchival(object.StorageClass)) {
				names = append(names, name)
			}
		}
		return f.ctx.Err() // if it is set, the listing may be incomplete
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	// An object and a subfolder can have the same name, so remove duplicates.
	return slices.Compact(names), nil
}

// isArchival reports whether the objects in a storage class must be restored before they can be read.
func isArchival(class string) bool { return class == "GLACIER" || class == "DEEP_ARCHIVE" }

func (f folder) Rename(from, to string) error {
	err := f.retry(func() error {
		_, err := f.client.CopyObject(f.ctx,
			minio.CopyDestOptions{Bucket: f.bucket, Object: f.prefix + to},
			minio.CopySrcOptions{Bucket: f.bucket, Object: f.prefix + from})
		return err
	})
	if err != nil {
		return err
	}
	return f.Remove(from)
}

func (f folder) Remove(name string) error {
	err := f.retry(func() error {
		return f.client.RemoveObject(f.ctx, f.bucket, f.prefix+name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// translateError converts an error from minio-go into one that tells the user what to do.
func (f folder) translateError(err error) error {
	store := f.client.EndpointURL()
	switch code := minio.ToErrorResponse(err).Code; code {
	case minio.NoSuchKey:
		return os.ErrNotExist
	case minio.NoSuchBucket:
		return fmt.Errorf("%s has no bucket %s", store, f.bucket)
	case minio.AccessDenied, minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch, "ExpiredToken":
		return fmt.Errorf("%s rejected the request (%s): check the credentials and their permissions for %s",
			store, code, f)
	case "400 Bad Request": // the reply to HEAD has no body that could name the cause
		return fmt.Errorf("%s rejected the request (%s): check the region, and whether the session token "+
			"has expired", store, code)
	case minio.NoSuchUpload, minio.InvalidPart:
		return fmt.Errorf("%s: %w (%s)", store, backup.ErrUploadLost, code)
	case "InvalidObjectState":
		return backup.ErrCold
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
