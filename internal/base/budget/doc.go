// Package budget limits the total memory that many goroutines allocate for buffers.
//
// A server has one [Budget], whose limit is the buffer-limit setting, and one [Account] for each
// connection or script. Code charges its account before it allocates, and returns the bytes when it
// is done with the memory:
//
//	if !account.Take(n) {
//		return errBufferLimit // nothing was allocated
//	}
//	buf := make([]byte, n)
//	…
//	account.Give(n)
//
// The last eighth of the limit is a reserve for accounts that hold at most [Small] bytes. When
// memory runs short, large requests therefore fail first while small requests continue to be
// served.
//
// Buffers share the process's memory with the stored data (see package footprint). If the data
// leaves less free memory than the limit, that smaller amount, [Budget.Capacity], is enforced
// instead. State that outlives a request, such as a subscription, is charged to the budget's
// [Pool].
//
// The package only does the accounting. It does not allocate or free memory, and it never waits for
// memory to become available. Every call performs an atomic operation on a counter shared by all
// CPUs, so hot paths should charge in large increments.
package budget
