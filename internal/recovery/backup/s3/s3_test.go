package s3

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// useStore sets the environment so that Open uses the object store at url with the given secret
// key.
func useStore(t *testing.T, url, secret string) {
	t.Setenv("AWS_ENDPOINT_URL_S3", url)
	t.Setenv("AWS_REGION", "us-east-1")
	t.Setenv("AWS_ACCESS_KEY_ID", "tester")
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	t.Setenv("AWS_SESSION_TOKEN", "")
}

// The table maps each URL to the path of a file in its folder, or to "" if Open must reject the
// URL.
func TestOpen_AcceptsOnlyBucketAndPrefix(t *testing.T) {
	useStore(t, "http://127.0.0.1:1", "secret")
	for location, want := range map[string]string{
		"s3://bucket":  "s3://bucket/file",
		"s3://bucket/": "s3://bucket/file",
		// Spaces and percent escapes are kept as they are.
		"s3://bucket/a b/c%20/": "s3://bucket/a b/c%20/file",
		"s3://":                 "",
		"s3://bucket/a//b":      "",
		"s3://bucket/../b":      "",
		// The store's address and credentials must come from the environment. The error must not
		// reveal the password, hunter2.
		"s3://host:9000/bucket":   "",
		"s3://key:hunter2@bucket": "",
	} {
		dir, err := Open(t.Context(), location)
		switch {
		case want == "" && (!errors.Is(err, ErrInvalid) || strings.Contains(err.Error(), "hunter2")):
			t.Errorf("Open(%s) returned %v, want ErrInvalid with no password in the message", location, err)
		case want != "" && (err != nil || dir.Path("file") != want):
			t.Errorf("Open(%s) = %v, %v, want a folder in which the file's path is %s", location, dir, err, want)
		}
	}
	useStore(t, "127.0.0.1:9000", "secret")
	if _, err := Open(t.Context(), "s3://bucket"); !errors.Is(err, ErrInvalid) {
		t.Errorf("Open() with an endpoint that has no scheme returned %v, want ErrInvalid", err)
	}
}

// The minio-go library treats io.ErrUnexpectedEOF as the end of its input. If a writer fails with
// that error, Put must not store the truncated data as an object.
func TestPut_DoesNotCompleteAnUploadWhoseSourceEndsEarly(t *testing.T) {
	// The fake store imitates S3. The query parameter "uploads" starts a multipart upload, a POST
	// completes it, and a DELETE aborts it. A PUT without a part number stores a whole object.
	var completed, aborted atomic.Bool
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch {
		case r.URL.Query().Has("uploads"):
			fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		case r.Method == http.MethodPost, r.Method == http.MethodPut && !r.URL.Query().Has("partNumber"):
			completed.Store(true)
		case r.Method == http.MethodDelete:
			aborted.Store(true)
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	defer store.Close()
	useStore(t, store.URL, "secret")
	dir, err := Open(t.Context(), "s3://bucket/x")
	if err != nil {
		t.Fatal(err)
	}
	// The first size would be sent in a single request, and the second as a multipart upload.
	for _, size := range []int{10, smallBytes + 10} {
		err = dir.Put("file", func(w io.Writer) error {
			_, _ = w.Write(make([]byte, size))
			return io.ErrUnexpectedEOF
		})
		if !errors.Is(err, io.ErrUnexpectedEOF) || completed.Load() || aborted.Load() != (size > smallBytes) {
			t.Errorf("Put failing after %d bytes returned %v (completed: %t, aborted: %t), want "+
				"io.ErrUnexpectedEOF, no completed upload, and an abort only for a multipart upload",
				size, err, completed.Load(), aborted.Load())
		}
	}
}

// Some stores lose multipart uploads. Garage 2.2.0, for example, aborts an upload when another
// client writes the same key, and a canceled attempt to upload a part corrupts that part.
func TestPut_ReportsALostMultipartUpload(t *testing.T) {
	for code, status := range map[string]int{"NoSuchUpload": http.StatusNotFound, "InvalidPart": http.StatusBadRequest} {
		store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			switch {
			case r.URL.Query().Has("uploads"):
				fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
			// Fail the POST that completes the upload. NoSuchUpload is returned earlier too, for
			// the PUT of a part.
			case r.Method == http.MethodPost, r.Method == http.MethodPut && code == "NoSuchUpload":
				w.WriteHeader(status)
				fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
			}
		}))
		defer store.Close()
		useStore(t, store.URL, "secret")
		dir, err := Open(t.Context(), "s3://bucket/x")
		if err != nil {
			t.Fatal(err)
		}
		err = dir.Put("file", func(w io.Writer) error {
			_, err := w.Write(make([]byte, smallBytes+10))
			return err
		})
		if !errors.Is(err, backup.ErrUploadLost) {
			t.Errorf("after a %s response, Put returned %v, want ErrUploadLost", code, err)
		}
	}
}

func TestOpen_NamedProfileNeverFallsBackToTheRole(t *testing.T) {
	var requests atomic.Int64
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		io.WriteString(w, `{"Code": "Success", "AccessKeyId": "role", "SecretAccessKey": "role"}`)
	}))
	defer role.Close()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	home := t.TempDir()
	file := filepath.Join(home, "credentials")
	for name, value := range map[string]string{
		"HOME": home, "USERPROFILE": home, "AWS_SHARED_CREDENTIALS_FILE": file, "AWS_PROFILE": "shop",
		"AWS_ENDPOINT_URL": role.URL, "AWS_CONTAINER_CREDENTIALS_FULL_URI": role.URL,
	} {
		t.Setenv(name, value)
	}
	for text, want := range map[string]string{
		"[shop]\naws_access_key_id = id\naws_secret_access_key = hunter2\n": "<nil>",
		"[other]\n":                       "does not exist",
		"[shop]\nregion = eu-west-1\n":    "has no keys",
		"[shop]\nsecret_key hunter2\n":    "malformed",
		"[shop]\nsso_role_name = admin\n": "sso_account_id",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Open(t.Context(), "s3://bucket")
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hunter2") || requests.Load() > 0 {
			t.Errorf("with %q, Open() = %s after %d requests for the role, want %s and none", text, got, requests.Load(), want)
		}
	}
}
