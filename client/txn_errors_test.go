//go:build integration || long

package client_test

import (
	"errors"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
)

// A function that acts on ErrWrongType has read the key, so it must run again if the key changes.
func TestTransact_ValidatesAReadOfTheWrongType(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		must(t, c.Hash("k").Set(ctx, "f", "v"))
		must(t, c.Transact(ctx, func(tx *Txn) error {
			value, err := tx.Get(ctx, "k")
			if errors.Is(err, ErrWrongType) {
				_, err = c.Put(ctx, "k", []byte("new")) // as if by another client
			}
			tx.Put("copy", value)
			return err
		}))
		wantReply(t, c, "new", "GET", "copy")
	})
}

// An unmet requirement looks like a conflict, but running the function again cannot resolve it.
func TestTransact_DoesNotRetryAFailingFunctionWithAnUnmetRequirement(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		err := c.Transact(t.Context(), func(tx *Txn) error {
			tx.Require("lock", 99)
			_, err := tx.Get(t.Context(), "missing")
			return err
		})
		wantErr(t, err, ErrVersionMismatch)
	})
}

// These writes report a missing value with a null instead of an error reply. The transaction must
// fail nevertheless, and with the same error as the method outside a transaction.
func TestTransact_FailsIfAJSONWriteFindsNothing(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		must(t, c.JSON("order").Set(ctx, "$", map[string]string{"id": "7"}))
		for _, key := range []string{"order", "missing"} {
			for _, write := range []func(TxnJSON){
				func(j TxnJSON) { j.Set("$.payment.amount", 30) },
				func(j TxnJSON) { j.Merge("$.payment.amount", 30) },
				func(j TxnJSON) { j.Increment("$.id", 1) },
				func(j TxnJSON) { j.Append("$.*", 1) },
			} {
				wantErr(t, c.Transact(ctx, func(tx *Txn) error {
					tx.Increment("balance", -30)
					write(tx.JSON(key))
					return nil
				}), ErrNotFound)
			}
		}
		wantReply(t, c, nil, "GET", "balance")
		// An earlier write in the same transaction can supply the parent.
		must(t, c.Transact(ctx, func(tx *Txn) error {
			tx.JSON("order").Set("$.payment", struct{}{})
			tx.JSON("order").Set("$.payment.amount", 30)
			return nil
		}))
	})
}
