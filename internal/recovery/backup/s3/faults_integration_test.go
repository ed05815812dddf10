//go:build integration || long

package s3

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// In each round, the store fails for up to a minute, starting with a different request.
func TestFolder_OutlastsAnOutageAtAnyRequest(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	large := make([]byte, partBytes+100)
	_, _ = random.Read(large)
	faults := []string{"SlowDown", "InternalError", "disconnect", "truncate"}
	endpoints := []string{"127.0.0.1:1", "storage.googleapis.com"} // minio-go treats Google specially
	for round := range 48 {
		first, fault, data := round/len(faults)+1, faults[round%len(faults)], large[:headBytes+100]
		if round%5 == 0 {
			data = large
		}
		length := time.Duration(rand.New(random).Int64N(int64(retryTimeout)))
		synctest.Test(t, func(t *testing.T) {
			var store fakeStore
			dir := store.open(t, endpoints[round%3%2])
			if _, err := dir.List(); err != nil { // only a store that has replied is waited for
				t.Fatal(err)
			}
			var requests int
			var end time.Time
			store.fault = func() string {
				requests++
				if requests == first {
					end = time.Now().Add(length)
				}
				if time.Now().Before(end) {
					return fault
				}
				return ""
			}
			if err := roundTrip(dir, data); err != nil {
				t.Errorf("%s for %v from request %d, with %d bytes: %v", fault, length, first, len(data), err)
			}
		})
	}
}
