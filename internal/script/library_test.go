package script

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// loadFunction returns the only function of a library named lib with this code.
func loadFunction(t *testing.T, e *Engine, code string) *Function {
	t.Helper()
	l, err := e.LoadLibrary("#!lua name=lib\n" + code)
	if err != nil {
		t.Fatalf("LoadLibrary(%s) failed: %v", code, err)
	}
	return l.Functions[0]
}

// callFunction calls a function with the keys a and b and the argument c, and returns its reply.
func callFunction(e *Engine, f *Function) string {
	w := resp.Writer{Proto: 2}
	e.Run(&w, &f.Script, Input{Keys: [][]byte{[]byte("a"), []byte("b")}, Args: [][]byte{[]byte("c")}, Call: echo})
	return string(w.Buf)
}

func TestLibrary_IsRefusedIfItBreaksARule(t *testing.T) {
	e := New(Options{})
	datadriven.RunTest(t, "testdata/invalid_libraries.txt", func(t *testing.T, d *datadriven.TestData) string {
		_, err := e.LoadLibrary(d.Input)
		return fmt.Sprintln(err)
	})

	// The rest of this message depends on the Lua compiler.
	const want = "ERR Error compiling function: user_function:2: "
	_, err := e.LoadLibrary("#!lua name=a\nredis.register_function('f' 'g')")
	if !strings.HasPrefix(fmt.Sprint(err), want) {
		t.Errorf("a syntax error is reported as %v, want the prefix %q", err, want)
	}
}

func TestFunctions_AreCalledWithTheirKeysAndArguments(t *testing.T) {
	e := New(Options{})
	check := func(body string, want any) {
		t.Helper()
		const start = "local register = redis.register_function redis.register_function('f', function(keys, args)\n"
		resptest.Check(t, callFunction(e, loadFunction(t, e, start+body+" end)")), want)
	}
	check("return keys", []any{"a", "b"})
	check("return args", []any{"c"})
	check("return redis.call('PING')", "+PONG")
	check("return server.call('PING')", "+PONG")

	const place = " script: f, on @user_function:3." // the body is on the third line
	check("error({err='MY x'})", "-MY x"+place)
	check("return KEYS", "-ERR user_function:3: Script attempted to access nonexistent global variable 'KEYS'"+place)
	check("x = 1", "-ERR user_function:3: Attempt to modify a readonly table"+place)

	// A function cannot register another one, not even with a reference that its library has kept.
	check("return redis.register_function('g', function() end)",
		"-ERR user_function:3: attempt to call field 'register_function' (a nil value)"+place)
	check("return register('g', function() end)",
		"-ERR redis.register_function can only be called on FUNCTION LOAD command"+place)

	// Scripts still have their own environment.
	resptest.Check(t, evaluate(e, "return {type(KEYS), type(redis.register_function)}"), []any{"table", "nil"})
}

func TestLibrary_NothingOfACallIsVisibleToTheNext(t *testing.T) {
	e := New(Options{})
	f := loadFunction(t, e, "local n = 0 redis.register_function('f', function() n = n + 1 return n end)")
	for range 3 {
		resptest.Check(t, callFunction(e, f), 1)
	}
}

func TestFunctions_HaveAttributes(t *testing.T) {
	f := loadFunction(t, New(Options{}), `redis.register_function{
		function_name='f', description='d', flags={'allow-oom', 'no-writes'}, callback=function() end}`)
	if f.Name != "f" || f.Description != "d" {
		t.Errorf("got the name %q and the description %q, want f and d", f.Name, f.Description)
	}
	flags := f.Flags()
	if got, want := flags.Names(), []string{"no-writes", "allow-oom"}; !slices.Equal(got, want) {
		t.Errorf("got the flags %q, want %q", got, want)
	}
}

func TestLibrary_ThatNeverEndsIsStopped(t *testing.T) {
	const want = "ERR Error registering functions: ERR FUNCTION LOAD timeout"
	if _, err := New(Options{}).LoadLibrary("#!lua name=a\nwhile true do end"); fmt.Sprint(err) != want {
		t.Errorf("LoadLibrary() failed with %v, want %s", err, want)
	}
}

func BenchmarkFunction(b *testing.B) {
	e := New(Options{})
	l, err := e.LoadLibrary(`#!lua name=lib
		for i = 1, 20 do
			redis.register_function('f' .. i, function(keys, args) return redis.call('PING') end)
		end`)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		w := resp.Writer{Proto: 2}
		e.Run(&w, &l.Functions[7].Script, Input{Call: echo})
	}
}
