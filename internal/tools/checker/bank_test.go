//go:build integration || long

package checker

import "testing"

// The history holds one transfer of 5 from account 0 to account 1, which also appends "1" to the
// list "journal". A state is legal only if it contains all three changes or none of them.
func TestCheckPrefix_DetectsAPartialTransfer(t *testing.T) {
	w := NewTransactions(TransactionOptions{Bank: true})
	w.transfers = []transfer{{from: 0, to: 1, amount: 5, list: "journal", value: "1"}}
	for _, c := range []struct {
		state State
		legal bool
	}{
		// Legal: the transfer is absent or complete.
		{State{}, true},
		{State{"journal": {"1"}, "account-0": {"-5"}, "account-1": {"5"}}, true},
		// Illegal: the credit or the journal entry is missing.
		{State{"journal": {"1"}, "account-0": {"-5"}}, false},
		{State{"account-0": {"-5"}, "account-1": {"5"}}, false},
	} {
		// The time bounds 0 and 1 are arbitrary, because no timed transactions were recorded.
		if err := w.CheckPrefix(c.state, 0, 1); (err == nil) != c.legal {
			t.Errorf("CheckPrefix(%v) = %v, want legal: %v", c.state, err, c.legal)
		}
	}
}
