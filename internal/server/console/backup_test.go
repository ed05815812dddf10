package console

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
)

// A backup writes some bytes and then ends, perhaps with an error. Both a script and the page must
// learn the result.
func TestBackup_ReportsItsResult(t *testing.T) {
	errLost := errors.New("partition 3 has no leader")
	for _, test := range []struct {
		written    string
		err        error
		wantStatus int // for a script
		wantState  string
	}{
		{"whole", nil, http.StatusOK, downloadSent},
		{"half", errLost, http.StatusOK, downloadFailed},
		{"", errLost, http.StatusBadGateway, downloadFailed},
	} {
		c := New(Options{
			Source: &fakeSource{}, Logger: slog.New(slog.DiscardHandler),
			Access: func() string { return config.ConsoleRead },
			Backup: func(_ context.Context, w io.Writer) error {
				if test.written != "" {
					// Send enough to fill the server's buffer, so that the response has begun.
					io.WriteString(w, strings.Repeat(test.written, 10_000))
				}
				return test.err
			},
		})
		defer c.Close()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			c.ServeUser(w, r, auth.Everybody())
		}))
		defer server.Close()
		// send returns the response's status and body, and whether the body was complete.
		send := func(method, path string) (int, []byte, bool) {
			r, _ := http.NewRequestWithContext(t.Context(), method, server.URL+path, strings.NewReader("{}"))
			r.Header.Set("Content-Type", "application/json")
			response, err := server.Client().Do(r)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			return response.StatusCode, body, err == nil
		}
		download := func(method, path string) (d Download) {
			if _, body, _ := send(method, path); json.Unmarshal(body, &d) != nil {
				t.Fatalf("%s %s = %s, want a download", method, path, body)
			}
			return d
		}

		status, _, complete := send("POST", "/console/backup")
		if status != test.wantStatus || (status == http.StatusOK && complete != (test.err == nil)) {
			t.Errorf("%+v: a script receives status %d, complete = %v", test, status, complete)
		}
		path := "/console/downloads/" + download("POST", "/console/downloads").ID
		if _, _, complete := send("GET", path+"/file"); complete != (test.err == nil) {
			t.Errorf("%+v: the browser receives a file with complete = %v", test, complete)
		}
		if status, _, _ := send("GET", path+"/file"); status != http.StatusGone {
			t.Errorf("%+v: a retry has the status %d, want 410", test, status)
		}
		d := download("GET", path)
		if d.State != test.wantState || d.Bytes != int64(len(test.written))*10_000 || (d.Error == errLost.Error()) != (test.err != nil) {
			t.Errorf("%+v: the download is %+v", test, d)
		}
	}
}
