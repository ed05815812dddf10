package script

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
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

func TestLibrary_IsRefusedIfItBreaksARule(t *testing.T) {
	const register = "redis.register_function('f', function() return 1 end)"
	e := New(Options{})
	for _, c := range []struct{ source, want string }{ // as Redis 7.2 replies
		{"return 1", "ERR Missing library metadata"},
		{"#!lua name=x", "ERR Invalid library metadata"},
		{"#!lua name=\"x\n" + register, "ERR Invalid library metadata"},
		{"#!lua\n" + register, "ERR Library name was not given"},
		{"#!\n" + register, "ERR Library name was not given"},
		{"#!lua name=\n" + register, "ERR " + badName},
		{"#!lua name=a-b\n" + register, "ERR " + badName},
		{"#!lua name=a name=b\n" + register, "ERR Invalid metadata value, name argument was given multiple times"},
		{"#!lua name=a foo=bar\n" + register, "ERR Invalid metadata value given: foo=bar"},
		{"#! name=a\n" + register, "ERR Engine '' not found"},
		{"#!js name=a\n" + register, "ERR Engine 'js' not found"},
		{"#!lua name=a\n", "ERR No functions registered"},
		{"#!lua name=a\nredis.register_function('f')", "ERR Error registering functions: ERR calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."},
		{"#!lua name=a\nredis.register_function()", "ERR Error registering functions: ERR wrong number of arguments to redis.register_function"},
		{"#!lua name=a\nserver.register_function()", "ERR Error registering functions: ERR wrong number of arguments to server.register_function"},
		{"#!lua name=a\nredis.register_function('a b', function() end)", "ERR Error registering functions: ERR " + badName},
		{"#!lua name=a\nredis.register_function(function() end, 'f')", "ERR Error registering functions: ERR first argument to redis.register_function must be a string"},
		{"#!lua name=a\nredis.register_function('f', 3)", "ERR Error registering functions: ERR second argument to redis.register_function must be a function"},
		{"#!lua name=a\nredis.register_function({})", "ERR Error registering functions: ERR redis.register_function must get a function name argument"},
		{"#!lua name=a\nredis.register_function({function_name='f'})", "ERR Error registering functions: ERR redis.register_function must get a callback argument"},
		{"#!lua name=a\nredis.register_function{function_name='f', callback=function() end, flags={'x'}}", "ERR Error registering functions: ERR unknown flag given"},
		{"#!lua name=a\nredis.register_function{function_name='f', callback=function() end, [1]=2}", "ERR Error registering functions: ERR unknown argument given to redis.register_function"},
		{"#!lua name=a\n" + register + register, "ERR Error registering functions: ERR Function already exists in the library"},
		{"#!lua name=a\nx = 1", "ERR Error registering functions: ERR user_function:2: Attempt to modify a readonly table"},
		{"#!lua name=a\nlocal j = cjson", "ERR Error registering functions: ERR user_function:2: Script attempted to access nonexistent global variable 'cjson'"},
		{"#!lua name=a\nredis.setresp(3)", "ERR Error registering functions: ERR user_function:2: Script attempted to access nonexistent global variable 'setresp'"},
	} {
		if _, err := e.LoadLibrary(c.source); err == nil || err.Error() != c.want {
			t.Errorf("%q\n got %v\nwant %s", c.source, err, c.want)
		}
	}
	if _, err := e.LoadLibrary("#!lua name=a\nredis.register_function('f' 'g')"); err == nil || !strings.HasPrefix(err.Error(), "ERR Error compiling function: user_function:2: ") {
		t.Error(err)
	}
}

func TestFunctions_AreCalledWithTheirKeysAndArguments(t *testing.T) {
	e := New(Options{})
	for _, c := range []struct{ body, want string }{
		{"return keys", "*2\r\n$1\r\na\r\n$1\r\nb\r\n"},
		{"return args", "*1\r\n$1\r\nc\r\n"},
		{"return redis.call('PING')", "+PONG\r\n"},
		{"return server.call('PING')", "+PONG\r\n"},
		{"return KEYS", "-ERR user_function:3: Script attempted to access nonexistent global variable 'KEYS' script: f, on @user_function:3.\r\n"},
		{"x = 1", "-ERR user_function:3: Attempt to modify a readonly table script: f, on @user_function:3.\r\n"},
		{"return register('g', function() end)", "-ERR redis.register_function can only be called on FUNCTION LOAD command script: f, on @user_function:3.\r\n"},
		{"return redis.register_function('g', function() end)", "-ERR user_function:3: attempt to call field 'register_function' (a nil value) script: f, on @user_function:3.\r\n"},
		{"error({err='MY x'})", "-MY x script: f, on @user_function:3.\r\n"},
	} {
		f := loadFunction(t, e, "local register = redis.register_function redis.register_function('f', function(keys, args)\n"+c.body+" end)")
		w := resp.Writer{Proto: 2}
		e.Run(&w, &f.Script, Input{Keys: [][]byte{[]byte("a"), []byte("b")}, Args: [][]byte{[]byte("c")}, Call: echo})
		if string(w.Buf) != c.want {
			t.Errorf("%s\n got %q\nwant %q", c.body, w.Buf, c.want)
		}
	}
	if got := evaluate(e, "return type(KEYS) .. type(redis.register_function)"); got != "$8\r\ntablenil\r\n" {
		t.Errorf("after functions, a script returns %q", got)
	}
}

func TestLibrary_NothingOfACallIsVisibleToTheNext(t *testing.T) {
	e := New(Options{})
	f := loadFunction(t, e, "local n = 0 redis.register_function('f', function() n = n + 1 return n end)")
	for range 3 {
		w := resp.Writer{Proto: 2}
		e.Run(&w, &f.Script, Input{Call: echo})
		if string(w.Buf) != ":1\r\n" {
			t.Fatalf("the function replied %q, want the integer 1", w.Buf)
		}
	}
}

func TestFunctions_HaveAttributes(t *testing.T) {
	e := New(Options{})
	f := loadFunction(t, e, "redis.register_function{function_name='f', description='d', flags={'allow-oom', 'no-writes'}, callback=function() end}")
	flags := f.Flags()
	if names := strings.Join(flags.Names(), " "); f.Name != "f" || f.Description != "d" || names != "no-writes allow-oom" {
		t.Fatalf("got the function %+v with the flags %q, want name f, description d, no-writes and allow-oom",
			f, names)
	}
}

func TestLibrary_ThatNeverEndsIsStopped(t *testing.T) {
	_, err := New(Options{}).LoadLibrary("#!lua name=a\nwhile true do end")
	if err == nil || err.Error() != "ERR Error registering functions: ERR FUNCTION LOAD timeout" {
		t.Fatal(err)
	}
}

func BenchmarkFunction(b *testing.B) {
	e := New(Options{})
	l, err := e.LoadLibrary("#!lua name=lib\nfor i = 1, 20 do redis.register_function('f' .. i, function(keys, args) return redis.call('PING') end) end")
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		w := resp.Writer{Proto: 2}
		e.Run(&w, &l.Functions[7].Script, Input{Call: echo})
	}
}
