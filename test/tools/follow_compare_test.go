//go:build integration || long

package tools

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// follow.Compare checks a migration by comparing a sample of keys on two servers. If the sample is
// at least as large as the data set, it must compare every key. Otherwise it draws keys at random
// and must not count a key twice.
func TestCompare_SampleCountsEachKeyOnceAndCoversASmallDataSet(t *testing.T) {
	// Two VegaDB nodes with identical keys play the source and the target of the migration.
	const keys = 200
	var servers [2]redis.Server
	for i := range servers {
		servers[i] = redis.Server{Address: vegadbtest.Start(t).Addr()}
		c, err := servers[i].Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		set := []string{"MSET"}
		for k := range keys {
			set = append(set, fmt.Sprint("key-", k), "value")
		}
		if _, err := c.Do(set...); err != nil {
			t.Fatal(err)
		}
	}
	// Each case lists the sample size and the bounds for the number of keys compared. The first two
	// samples cover the data set. The third is drawn with replacement, and 199 draws from 200 keys
	// yield about 200 * (1 - 1/e) = 126 distinct keys. A count above 180 would mean that repeated
	// keys were counted.
	for _, c := range []struct{ sample, least, most int }{{10_000, keys, keys}, {keys, keys, keys}, {keys - 1, 20, 180}} {
		r, err := follow.Compare(t.Context(), []follow.Shard{{Server: servers[0]}}, servers[1],
			c.sample, func(int64) {})
		if err != nil || len(r.Differences) > 0 || r.Keys < int64(c.least) || r.Keys > int64(c.most) {
			t.Errorf("Compare with a sample of %d = %+v, %v; want no differences and %d to %d keys",
				c.sample, r, err, c.least, c.most)
		}
	}
}

// The users are not allowed to run DUMP, so Compare must find each difference with ordinary commands.
func TestCompare_FindsADifferenceInEachTypeWithoutDump(t *testing.T) {
	writes := []string{
		"SET a @", "RPUSH b x y z @", "SADD c @", "ZADD d @ m", "HSET e f @", "HSETEX f PXAT 400000000000@ FIELDS 1 f v",
		"XADD g 1-1 f @", "XGROUP CREATE h g @ MKSTREAM", "JSON.SET i $ [@]", "BF.ADD j @",
	}
	var servers [2]redis.Server
	for i := range servers {
		servers[i] = redis.Server{Address: vegadbtest.Start(t).Addr(), Username: "reader", Password: "secret"}
		c := resptest.Dial(t, servers[i].Address, "ACL SETUSER reader on >secret ~* +@read +info +select +function|list -dump")
		// The servers differ in database 0, and are equal in database 1.
		for db, variable := range []int{i, 7} {
			c.Want("+OK", "SELECT", db)
			for _, write := range writes {
				c.Do(strings.ReplaceAll(write, "@", fmt.Sprint(variable)))
			}
		}
	}
	r, err := follow.Compare(t.Context(), []follow.Shard{{Server: servers[0]}}, servers[1], 0, func(int64) {})
	inEqualDatabase := slices.ContainsFunc(r.Differences, func(d follow.Difference) bool { return d.Database == 1 })
	if err != nil || len(r.Differences) != len(writes) || inEqualDatabase {
		t.Errorf("Compare = %+v, %v; want %d differences in database 0", r, err, len(writes))
	}
}
