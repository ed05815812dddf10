package lincheck

import "testing"

// bank models an object with two accounts, whose state is the two balances, initially "1 0". The
// request "move" transfers 1 from the first account to the second, and any other request reads both
// balances.
func bank(state, request string) (reply, next string) {
	if state == "" {
		state = "1 0"
	}
	switch {
	case request != "move":
		return state, state
	case state == "1 0":
		return "ok", "0 1"
	}
	return "nothing left", state
}

// TestCheck_TransactionsOnAnObjectAreStrictlySerializable checks CheckObject against handwritten
// histories of the bank model. The helpers do and read take the reply that the client received. The
// helpers at, by, lost and rejected are defined in check_test.go.
func TestCheck_TransactionsOnAnObjectAreStrictlySerializable(t *testing.T) {
	do := func(reply string) Op {
		return Op{Kind: Do, Value: "move", Reply: Reply{Got: reply}}
	}
	read := func(reply string) Op {
		return Op{Kind: Get, Value: "read", Reply: Reply{Got: reply}}
	}
	// For example, in "lost update", clients 0 and 1 both run a move from 0 to 9 ms and both
	// receive "ok", although there is only one unit to move.
	for name, c := range map[string]struct {
		h    History
		want Verdict
	}{
		"sequential transactions": {History{at(0, 1, do("ok")), at(2, 3, do("nothing left")),
			at(4, 5, read("0 1"))}, Legal},
		"concurrent transactions": {History{at(0, 9, do("nothing left")), at(0, 9, by(1, do("ok")))}, Legal},
		"read between two writes": {History{at(0, 9, do("ok")), at(0, 9, by(1, read("0 1"))),
			at(0, 9, by(2, do("nothing left")))}, Legal},
		"lost update":                     {History{at(0, 9, do("ok")), at(0, 9, by(1, do("ok")))}, Illegal},
		"partially visible transaction":   {History{at(0, 9, do("ok")), at(1, 2, by(1, read("0 0")))}, Illegal},
		"stale read after a transaction":  {History{at(0, 1, do("ok")), at(2, 3, by(1, read("1 0")))}, Illegal},
		"failed transaction takes effect": {History{at(0, 1, rejected(do(""))), at(3, 4, read("0 1"))}, Illegal},
		"unknown outcome without effect":  {History{at(0, 0, lost(do(""))), at(1, 2, read("1 0"))}, Legal},
		"unknown outcome with effect": {History{at(0, 0, lost(do(""))), at(1, 2, read("1 0")),
			at(3, 4, read("0 1"))}, Legal},
		"observed effect disappears": {History{at(0, 0, lost(do(""))), at(1, 2, read("0 1")),
			at(3, 4, read("1 0"))}, Illegal},
	} {
		if got, problem := CheckObject(c.h, bank, Options{}); got != c.want || (problem != nil) != (got == Illegal) {
			t.Errorf("%s: CheckObject() = %s, %v, want %s", name, got, problem, c.want)
		}
	}
	// This history is legal, but proving that takes two steps.
	if got, _ := CheckObject(History{at(0, 1, do("ok")), at(2, 3, read("0 1"))}, bank, Options{Steps: 1}); got != Undecided {
		t.Errorf("CheckObject() with a step limit of 1 = %s, want Undecided", got)
	}
}
