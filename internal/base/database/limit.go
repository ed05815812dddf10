package database

import (
	"fmt"
	"sync/atomic"
)

// Limit holds the number of databases that clients may use. The number never decreases while the
// process runs, so a database that a client has selected remains valid. A Limit is safe for
// concurrent use. The zero value and a nil Limit allow Low databases.
type Limit struct{ count atomic.Int32 }

// Count returns the number of databases.
func (l *Limit) Count() int {
	if l == nil {
		return Low
	}
	return max(int(l.count.Load()), Low)
}

// Raise increases the number of databases to count, but not beyond Max.
func (l *Limit) Raise(count int) {
	n := int32(min(count, Max))
	for old := l.count.Load(); n > old; old = l.count.Load() {
		l.count.CompareAndSwap(old, n)
	}
}

// CheckNumber returns an error if database db does not exist where there are count databases. The
// message tells an operator how to make room for it.
func CheckNumber(db, count int) error {
	switch {
	case db >= Max:
		return fmt.Errorf("database %d is out of range: VegaDB supports at most %d databases", db, Max)
	case db >= count:
		return fmt.Errorf("database %d is out of range: raise VegaDB's databases setting from %d to at least %d",
			db, count, db+1)
	}
	return nil
}
