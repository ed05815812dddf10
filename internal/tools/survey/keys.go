package survey

import (
	"fmt"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// maxListedKeys is the number of keys that a report lists by name for each kind of problem. Further
// keys are only counted.
const maxListedKeys = 10

// keyCheck scans the entire keyspace of a Redis server for keys that cannot be copied to VegaDB,
// because of their type or size. Such keys are rare, so sampling would miss them.
type keyCheck struct {
	*survey
	maxValue int64
	db       int
	found    map[string]int // number of keys with each problem
}

// checkAllKeys checks the type and size of every key. It skips the check if maxValue is 0 or the
// number of keys is unknown.
func (s *survey) checkAllKeys(maxValue int64) error {
	s.reportDiffers("a string or element is limited to max-value-bytes, which defaults to 64 MiB, " +
		"or to 1/16 of the memory in a container below 1 GiB")
	if maxValue == 0 || s.report.Keys < 0 {
		s.reportDiffers("not checked: the types and sizes of all keys")
		return nil
	}
	k := &keyCheck{survey: s, maxValue: maxValue, found: map[string]int{}}
	for _, db := range s.usedDBs {
		if err := k.checkDatabase(db); err != nil {
			return fmt.Errorf("the types and sizes of all keys (%w)", err)
		}
	}
	for problem, n := range k.found {
		if n > maxListedKeys {
			s.reportMissing("%d more keys: %s", n-maxListedKeys, problem)
		}
	}
	if len(k.found) == 0 {
		s.reportWorks("the types and sizes of all keys")
	}
	return nil
}

func (k *keyCheck) checkDatabase(db int) error {
	k.db = db
	if _, err := k.c.Do("SELECT", strconv.Itoa(db)); err != nil {
		return err
	}
	return k.c.Scan(k.checkPage)
}

// checkPage checks one page of SCAN results, with one pipeline for the types and another for the
// sizes.
func (k *keyCheck) checkPage(keys []string) error {
	for _, key := range keys {
		k.c.Send("TYPE", key)
	}
	types, err := k.replies(len(keys))
	if err != nil {
		return err
	}
	for i, key := range keys {
		if string(types[i].Bulk) == "string" {
			k.c.Send("STRLEN", key)
		} else { // exact up to 10000 elements; more would block the server too long
			k.c.Send("MEMORY", "USAGE", key, "SAMPLES", "10000")
		}
	}
	sizes, err := k.replies(len(keys))
	for i := 0; i < len(keys) && err == nil; i++ {
		if types[i].Err() == nil { // otherwise MOVED: no client can read the key
			err = k.check(keys[i], string(types[i].Bulk), sizes[i].N)
		}
	}
	return err
}

// replies reads n replies. An error reply is returned as an error only if it indicates a missing
// permission or command. Other error replies just mean that a key changed during the scan.
func (k *keyCheck) replies(n int) (all []resp.Value, replyErr error) {
	for range n {
		v, err := k.c.AwaitReply()
		if err != nil && v.Kind != '-' {
			return nil, err
		}
		if class := resp.ErrorClass(err); class == "NOPERM" || class == "ERR" {
			replyErr = err
		}
		all = append(all, v)
	}
	return all, replyErr
}

// check reports key if VegaDB cannot store it. A collection may exceed the limit as long as none of
// its elements does, so a large collection is fetched and examined.
func (k *keyCheck) check(key, kind string, size int64) error {
	const notCopied = ", so it is not copied, and the switch-over needs --force"
	typ := types.Table().TypeNamed([]byte(kind))
	switch {
	case kind == "none":
		return nil
	case len(key) > wire.MaxKeyBytes:
		k.report(key, "its name is too long"+notCopied)
	case typ == nil:
		k.report(key, "VegaDB has no type "+kind+notCopied)
	case size > k.maxValue && store.IsBlob(typ.Kind):
		k.report(key, "it is larger than max-value-bytes"+notCopied)
	case size > k.maxValue:
		dump, err := k.c.Do("DUMP", key)
		if err != nil {
			return err
		}
		if v, err := rdb.Restore(dump.Bulk); err == nil && int64(v.Longest()) > k.maxValue {
			k.report(key, "an element is larger than max-value-bytes"+notCopied)
		}
	}
	return nil
}

func (k *keyCheck) report(key, problem string) {
	k.found[problem]++
	if k.found[problem] <= maxListedKeys {
		k.reportMissing("database %d, key %.100q: %s", k.db, key, problem)
	}
}
