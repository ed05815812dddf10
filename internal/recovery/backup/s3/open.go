package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

const (
	// stallTimeout is how long a connection may go without progress before it fails.
	stallTimeout = time.Minute
	// cancelGrace is the grace period during which requests still work after Open's context is
	// canceled.
	cancelGrace = 3 * time.Second
	// iamTimeout limits the request for IAM role credentials, which never receives a response
	// outside a cloud environment.
	iamTimeout = 5 * time.Second
)

// ErrInvalid is returned if the URL or an environment setting is invalid or missing. The error
// message never includes parts of the URL that might be a password.
var ErrInvalid = errors.New("cannot use object storage")

// Open returns the folder for a URL of the form s3://BUCKET/PREFIX, without contacting the store.
// Requests keep working for three seconds after ctx is canceled, so that an interrupted backup can
// still write its partial manifest.
func Open(ctx context.Context, location string) (backup.Folder, error) {
	bucket, prefix, err := parseURL(location)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	client, err := newClient()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	requests, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(cancelGrace, cancel) })
	return newFolder(requests, client, bucket, prefix), nil
}

// parseURL splits an s3:// URL into a bucket and a prefix, which is either empty or ends with a
// slash. Like Amazon's tools, it does not decode percent escapes.
func parseURL(location string) (bucket, prefix string, err error) {
	bucket, prefix, _ = strings.Cut(strings.TrimPrefix(location, backup.ObjectScheme), "/")
	// A colon suggests that the user put a port or a password in the URL. The error does not quote
	// the URL for that reason.
	if s3utils.CheckValidBucketName(bucket) != nil || strings.Contains(bucket, ":") {
		return "", "", errors.New("want s3://BUCKET/PREFIX; credentials and the store's address are " +
			"taken from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL")
	}
	prefix = strings.TrimSuffix(prefix, "/")
	if prefix == "" {
		return bucket, "", nil
	}
	// Stores that are backed by a file system would normalize such keys and list them under
	// different names.
	unsafe := func(part string) bool { return part == "" || part == "." || part == ".." }
	if slices.ContainsFunc(strings.Split(prefix, "/"), unsafe) {
		return "", "", errors.New(`the prefix must not contain "//", "." or ".."`)
	}
	return bucket, prefix + "/", nil
}

// newClient creates an S3 client from the standard AWS environment variables, which are listed in
// the package comment.
func newClient() (*minio.Client, error) {
	for _, name := range []string{
		"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_CA_BUNDLE",
		"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE",
	} {
		if err := textfile.CheckValue(os.Getenv(name)); err != nil {
			return nil, fmt.Errorf("%s %w", name, err)
		}
	}
	endpoint, err := url.Parse(
		cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || !isEndpoint(endpoint) {
		return nil, errors.New("AWS_ENDPOINT_URL must be https://HOST[:PORT] or http://HOST[:PORT]")
	}
	secure := endpoint.Scheme == "https"
	transport, err := newTransport(secure)
	if err != nil {
		return nil, err
	}
	role := &credentials.IAM{Client: &http.Client{Timeout: iamTimeout}}
	sources := []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, role}
	if os.Getenv("AWS_PROFILE") != "" { // the role is not the identity that the user asked for
		sources = []credentials.Provider{&credentials.EnvAWS{}, &namedProfile{}}
	}
	keys, err := findKeys(sources...)
	if err != nil {
		return nil, err
	}
	return minio.New(endpoint.Host, &minio.Options{
		Creds:     keys,
		Secure:    secure,
		Transport: transport,
		Region:    cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
	})
}

// isEndpoint reports whether u consists of only an http or https scheme, a host and an optional
// port.
func isEndpoint(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != "" && u.User == nil && strings.Trim(u.Path, "/") == ""
}

func newTransport(secure bool) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return stallTimeoutConn{conn}, nil
	}
	if bundle := os.Getenv("AWS_CA_BUNDLE"); bundle != "" && secure {
		transport.TLSClientConfig.RootCAs, err = certs.ReadPool(bundle)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
	}
	return transport, nil
}

// stallTimeoutConn is a connection that fails after stallTimeout without progress. Package net/http
// has no such timeout for request and response bodies.
type stallTimeoutConn struct{ net.Conn }

func (c stallTimeoutConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // if the connection is closed, Read fails too
	return c.Conn.Read(p)
}

func (c stallTimeoutConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Write(p)
}
