package checker

import "testing"

func TestCheckPrefix_DetectsAPartialTransfer(t *testing.T) {
	w := NewTransactions(TransactionOptions{Bank: true})
	w.transfers = []transfer{{from: 0, to: 1, amount: 5, list: "journal", value: "1"}}
	for _, c := range []struct {
		state State
		legal bool
	}{
		{State{}, true},
		{State{"journal": {"1"}, "account-0": {"-5"}, "account-1": {"5"}}, true},
		{State{"journal": {"1"}, "account-0": {"-5"}}, false},
		{State{"account-0": {"-5"}, "account-1": {"5"}}, false},
	} {
		if err := w.CheckPrefix(c.state, 0, 1); (err == nil) != c.legal {
			t.Errorf("CheckPrefix(%v) = %v, want legal: %v", c.state, err, c.legal)
		}
	}
}
