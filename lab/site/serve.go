package site

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

// Serve serves a directory created by Write until ctx is done. Requests for the simulator block
// until built is closed, which lets readers use the page during the build. If built is nil, they do
// not block.
func Serve(ctx context.Context, l net.Listener, dir string, built <-chan struct{}) error {
	files := http.FileServer(http.Dir(dir))
	s := &http.Server{
		ReadHeaderTimeout: 10 * time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if built != nil && r.URL.Path == "/"+simulatorFile {
				select {
				case <-built:
				case <-r.Context().Done():
					return
				}
			}
			w.Header().Set("Cache-Control", "no-cache") // so that a new build is visible immediately
			// The page displays text from untrusted links, so allow scripts only from this site.
			// 'wasm-unsafe-eval' lets the browser compile the simulator.
			w.Header().Set("Content-Security-Policy",
				"default-src 'self' 'wasm-unsafe-eval'; style-src 'self' 'unsafe-inline'; img-src 'self' data:")
			files.ServeHTTP(w, r)
		}),
	}
	stop := context.AfterFunc(ctx, func() { s.Close() })
	defer stop()
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
