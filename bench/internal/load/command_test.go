package load

import (
	"strings"
	"testing"
)

func TestTemplate_MakesTheRequestsThatItShows(t *testing.T) {
	template, err := ParseTemplate("MULTI\nZADD big {m} member:{id}x\nZRANGE big {n} {n+9}")
	if err != nil {
		t.Fatal(err)
	}
	want := "*1|$5|MULTI|*4|$4|ZADD|$3|big|$1|7|$20|member:000000000042x|*4|$6|ZRANGE|$3|big|$2|42|$2|51|"
	if got := strings.ReplaceAll(string(template.Append(nil, 42, 7)), "\r\n", "|"); got != want || template.Commands() != 3 {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for _, bad := range []string{"GET {x}", "GET {}", "GET {n+x}"} {
		if _, err := ParseTemplate(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestTemplate_EachNumberIsUsedOnce(t *testing.T) {
	const n = 1000
	var seen [n]bool
	for i := range uint64(n) {
		seen[scattered(i, n)] = true
	}
	for i, ok := range seen {
		if !ok {
			t.Errorf("%d is missing", i)
		}
	}
	addr, requests := respServer(t)
	get, err := ParseTemplate("GET key:{id}")
	if err != nil {
		t.Fatal(err)
	}
	if ops, _, err := (Repeat{Addr: addr, Request: get, Connections: 3, Pipeline: 7, Numbers: n / 2, Times: 2}).Run(t.Context()); err != nil || ops != n || requests.Load() != n {
		t.Errorf("%d requests, %d were received: %v", ops, requests.Load(), err)
	}
}
