// Package budget counts the bytes that many goroutines allocate against one limit.
//
// A server has one Budget (the setting buffer-limit) and one Account for each connection or script:
//
//	if !account.Take(n) {
//		return errBufferLimit // nothing was allocated
//	}
//	buf := make([]byte, n)
//	…
//	account.Give(n)
//
// The last eighth of the limit is reserved for accounts that hold at most Small bytes. So clients
// with large requests get errors first, and small requests continue.
//
// If the process has less free memory than the limit, [Budget.Capacity] applies instead: it is the
// memory that the data leaves free (package footprint). State that outlives a request, such as a
// subscription, is charged to the budget's [Pool].
//
// The package only counts. It allocates nothing, frees nothing and never waits. Each call is an
// atomic operation on memory that all processors share, so hot paths charge in coarse steps.
package budget
