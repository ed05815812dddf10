package command

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/storage/hyperloglog"
)

func hyperloglogCommands() []*Spec {
	specs := []*Spec{
		{
			Name: "pfadd", Arity: -2, Flags: FlagWrite | FlagDenyOOM | FlagFast, KeyFlags: "RW insert",
			Since: "2.8.9", Complexity: "O(N), N being the number of elements", Syntax: "key [element...]",
			Summary: "Adds elements to a HyperLogLog, which estimates how many different ones there were. Returns whether the estimate may have changed.",
			Do:      doPFAdd,
		},
		{
			Name: "pfcount", Arity: -2, Flags: FlagReadOnly, KeyFlags: "RO access", FirstKey: 1, LastKey: -1, KeyStep: 1,
			Since: "2.8.9", Complexity: "O(N), N being the number of keys", Syntax: "key...",
			Summary: "Estimates how many different elements were added to HyperLogLogs. The standard error is 0.81 %.",
			Do:      doPFCount,
		},
		{
			Name: "pfmerge", Arity: -2, Flags: FlagWrite | FlagDenyOOM, KeyFlags: "RW access insert", FirstKey: 1, LastKey: -1, KeyStep: 1,
			Since: "2.8.9", Complexity: "O(N), N being the number of keys", Syntax: "destination:key [key...]",
			Summary: "Adds the elements of several HyperLogLogs to another one.",
			Do:      doPFMerge,
		},
	}
	for _, s := range specs {
		s.Group = "hyperloglog"
	}
	return specs
}

// sketch returns the HyperLogLog at key, or nil if the key is absent. If the key holds something else, it replies with that error,
// and ok is false.
func (c *Call) sketch(key []byte) (v []byte, ok bool) {
	v, exists, ok := c.String(key)
	if exists && ok {
		ok = c.sketchOK(hyperloglog.Check(v))
	}
	return v, ok
}

// sketchOK replies with err if it is not nil.
func (c *Call) sketchOK(err error) bool {
	switch {
	case errors.Is(err, hyperloglog.ErrFormat):
		c.W.Errorf("WRONGTYPE", "Key is not a valid HyperLogLog string value.")
	case err != nil:
		c.W.Errorf("INVALIDOBJ", "Corrupted HLL object detected")
	}
	return err == nil
}

// sketches returns the HyperLogLogs at those keys that exist.
func (c *Call) sketches(keys [][]byte) (values [][]byte, ok bool) {
	for _, key := range keys {
		v, ok := c.sketch(key)
		if !ok {
			return nil, false
		}
		if v != nil {
			if !c.mayWork(sketchSteps) {
				return nil, false
			}
			values = append(values, v)
		}
	}
	return values, true
}

func doPFAdd(c *Call) {
	key := c.Args[1]
	old, ok := c.sketch(key)
	if !ok {
		return
	}
	created := old == nil
	if created {
		old = hyperloglog.New()
	}
	v, changed, err := hyperloglog.Add(old, c.Args[2:]...)
	if !c.sketchOK(err) {
		return
	}
	if created || changed {
		c.Put(key, v, c.expiry(key))
	}
	c.W.Int(oneIf(created || changed))
}

func doPFCount(c *Call) {
	if values, ok := c.sketches(c.Args[1:]); ok {
		if n, err := hyperloglog.Count(values...); c.sketchOK(err) {
			c.W.Int(int64(n))
		}
	}
}

func doPFMerge(c *Call) {
	values, ok := c.sketches(c.Args[1:])
	if !ok {
		return
	}
	v, err := hyperloglog.Merge(values...)
	if !c.sketchOK(err) || !c.mayGrow(len(v)) {
		return
	}
	c.Put(c.Args[1], v, c.expiry(c.Args[1]))
	c.W.OK()
}

// sketchSteps is the work of reading the 16,384 registers of a sketch.
const sketchSteps = 256
