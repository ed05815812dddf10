//go:build integration || long

package server

import "testing"

// A data type works in every way in which a client can use it.
func TestCollections_WorkEverywhere(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		for name, o := range policies() {
			t.Run(name, func(t *testing.T) {
				h := newHarness(t, o)
				h.listen(driver)
				for _, test := range []struct {
					requests string
					want     []string
				}{
					{"HSET h a 1 b 2\r\nHGET h b\r\nHGET h c\r\nTYPE h\r\n", []string{":2", "$1", "2", "$-1", "+hash"}},
					{"SET s x\r\nHGET s a\r\nHSET s a 1\r\nGET h\r\nINCR h\r\n", []string{"+OK", "-WRONGTYPE", "-WRONGTYPE", "-WRONGTYPE", "-WRONGTYPE"}},
					{"MULTI\r\nHSET h a 3\r\nHGET h a\r\nHGET s a\r\nEXEC\r\n", []string{"+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3", ":0", "$1", "3", "-WRONGTYPE"}},
					{"EVAL \"redis.call('hset', 'h', 'a', 4) return redis.call('hget', 'h', 'a')\" 0\r\nHGET h a\r\n", []string{"$1", "4", "$1", "4"}},
					{"PEXPIRE h 100000\r\nHSET h c 1\r\nEXPIRE h -1\r\nHGET h a\r\nDEL h\r\n", []string{":1", ":1", ":1", "$-1", ":0"}},
				} {
					ask(t, h.dial(), test.requests, test.want...)
				}
			})
		}
	})
}
