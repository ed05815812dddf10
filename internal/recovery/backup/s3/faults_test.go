package s3

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// fakeStore is an object store with one flat folder. It takes the place of the HTTP transport, so no
// request leaves the process, whatever the endpoint's name is.
type fakeStore struct {
	objects map[string][]byte
	parts   map[string][]byte // by part number
	class   string            // storage class of all objects
	cold    bool              // objects cannot be read
	// fault returns an error code, "disconnect" or "truncate" to fail a request, and otherwise "".
	fault func() string
}

func (s *fakeStore) open(t *testing.T, endpoint string) backup.ObjectFolder {
	s.objects = map[string][]byte{}
	s.parts = map[string][]byte{}
	s.fault = func() string { return "" }
	keys := credentials.NewStaticV4("tester", "secret", "")
	client, err := minio.New(endpoint, &minio.Options{Creds: keys, Secure: true, Transport: s})
	if err != nil {
		t.Fatal(err)
	}
	return newFolder(t.Context(), client, "bucket", "")
}

func (s *fakeStore) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	fault := s.fault()
	switch fault {
	case "disconnect":
		return nil, io.EOF
	case "", "truncate":
		s.serve(w, r)
	default:
		reject(w, fault)
	}
	reply := w.Result()
	reply.Request = r
	if fault == "truncate" && r.Method == http.MethodGet {
		reply.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
	}
	return reply, nil
}

func reject(w http.ResponseWriter, code string) {
	w.WriteHeader(map[string]int{
		"SlowDown": 503, "InternalError": 500, "AccessDenied": 403, "InvalidObjectState": 403, "NoSuchKey": 404,
	}[code])
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (s *fakeStore) serve(w http.ResponseWriter, r *http.Request) {
	name, query := path.Base(r.URL.Path), r.URL.Query()
	w.Header().Set("ETag", `"tag"`)
	switch source := r.Header.Get("X-Amz-Copy-Source"); {
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case query.Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult>")
		for key := range s.objects {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><StorageClass>%s</StorageClass></Contents>", key, s.class)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case query.Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case query.Has("partNumber"):
		s.parts[query.Get("partNumber")], _ = io.ReadAll(r.Body)
	case r.Method == http.MethodPost:
		for _, number := range slices.Sorted(maps.Keys(s.parts)) {
			s.objects[name] = append(s.objects[name], s.parts[number]...)
		}
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	case source != "":
		s.objects[name] = s.objects[path.Base(source)]
		fmt.Fprint(w, "<CopyObjectResult/>")
	case r.Method == http.MethodPut:
		s.objects[name], _ = io.ReadAll(r.Body)
	case r.Method == http.MethodDelete:
		delete(s.objects, name)
		w.WriteHeader(http.StatusNoContent)
	case s.objects[name] == nil:
		reject(w, "NoSuchKey")
	case s.cold && r.Method == http.MethodGet:
		reject(w, "InvalidObjectState")
	default:
		w.Header().Set("X-Amz-Storage-Class", s.class)
		http.ServeContent(w, r, name, time.Now(), bytes.NewReader(s.objects[name]))
	}
}

// roundTrip stores data, renames it, and checks the listing and the stored bytes.
func roundTrip(dir backup.Folder, data []byte) error {
	err := dir.Put("first", func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
	if err != nil {
		return err
	}
	if err := dir.Rename("first", "file"); err != nil {
		return err
	}
	if names, err := dir.List(); err != nil || !slices.Equal(names, []string{"file"}) {
		return fmt.Errorf("List() = %q, %w", names, err)
	}
	f, err := dir.Open("file")
	if err != nil {
		return err
	}
	got := make([]byte, len(data))
	if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, data) {
		return fmt.Errorf("the file reads back differently (%w)", err)
	}
	return nil
}

func TestFolder_GivesUpInBoundedTime(t *testing.T) {
	const quick = 15 * time.Second
	for _, c := range []struct {
		fault       string
		failingFast bool
		least, most time.Duration
	}{
		{"AccessDenied", false, 0, 0},
		{"disconnect", false, 0, quick}, // the store has never replied
		{"SlowDown", true, 0, quick},
		{"SlowDown", false, retryTimeout, retryTimeout + 2*quick}, // for both calls together
	} {
		synctest.Test(t, func(t *testing.T) {
			var store fakeStore
			var dir backup.Folder = store.open(t, "127.0.0.1:1")
			if c.failingFast {
				dir = dir.(backup.ObjectFolder).FailingFast()
			}
			store.fault = func() string { return c.fault }
			begin := time.Now()
			_, err := dir.Open("file")
			if took := time.Since(begin); err == nil || dir.Remove("file") == nil ||
				took < c.least || time.Since(begin) > c.most {
				t.Errorf("%+v: Open returned %v after %v, and Remove ended at %v", c, err, took, time.Since(begin))
			}
		})
	}
}

func TestOpen_RecognizesAnObjectInColdStorage(t *testing.T) {
	for _, class := range []string{"GLACIER", "DEEP_ARCHIVE", "INTELLIGENT_TIERING"} {
		store := fakeStore{class: class}
		dir := store.open(t, "127.0.0.1:1")
		if err := roundTrip(dir, []byte("restored for a while")); err != nil {
			t.Errorf("%s: %v", class, err)
		}
		store.cold = true
		if _, err := dir.Open("file"); !errors.Is(err, backup.ErrCold) {
			t.Errorf("%s: Open returned %v, want ErrCold", class, err)
		}
		if names, err := dir.ListReadable(); err != nil || (len(names) == 0) != isArchival(class) {
			t.Errorf("%s: ListReadable() = %q, %v, want no archived objects", class, names, err)
		}
	}
}

// fakeRole issues keys that last an hour, and asks to renew them after half of that time.
type fakeRole struct {
	credentials.Provider
	renewAt time.Time
	err     error
	calls   int
}

func (r *fakeRole) IsExpired() bool { return !time.Now().Before(r.renewAt) }

func (r *fakeRole) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	r.calls++
	if r.err != nil {
		return credentials.Value{}, r.err
	}
	r.renewAt = time.Now().Add(30 * time.Minute)
	return credentials.Value{AccessKeyID: "role", Expiration: time.Now().Add(time.Hour)}, nil
}

func TestKeys_AreKeptUntilTheyExpireIfTheyCannotBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		role := &fakeRole{}
		keys, err := findKeys(&fakeRole{err: errors.New("no file")}, role)
		if err != nil {
			t.Fatal(err)
		}
		role.err = errors.New("the role is unavailable")
		for range 3600 {
			if got, err := keys.GetWithContext(nil); err != nil || got.AccessKeyID != "role" {
				t.Fatalf("at %v, the keys are %+v, %v, want the role's", time.Now(), got, err)
			}
			time.Sleep(time.Second)
		}
		if role.calls > 31 {
			t.Errorf("the role was asked %d times, want once a minute for half an hour", role.calls)
		}
		_, expired := keys.GetWithContext(nil)
		_, missing := findKeys(role)
		for _, err := range []error{expired, missing} {
			if err == nil || !strings.Contains(err.Error(), role.err.Error()) {
				t.Errorf("without valid keys, the error is %v, want the role's error", err)
			}
		}
		role.err = nil
		if _, err := keys.GetWithContext(nil); err != nil {
			t.Errorf("once the role is back, the error is %v", err)
		}
	})
}
