package adminport

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// A visitor is a browser that shows the console's page. It has cached the password of the user ann
// from a visit to /metrics, and sends that password with every request.
type visitor struct {
	h      *handler
	cookie *http.Cookie
	tls    *tls.ConnectionState
}

func newConsoleHandler(t *testing.T) *handler {
	o := options(busyNode())
	o.Users = threeUsers(t)
	o.Console = echoConsole{}
	return newHandler(o)
}

func (v *visitor) send(method, path, body string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost:8343"+path, strings.NewReader(body))
	r.TLS = v.tls
	r.SetBasicAuth("ann", "ann")
	r.Header.Set(pageHeader, "1")
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	if v.cookie != nil {
		r.AddCookie(v.cookie)
	}
	w := httptest.NewRecorder()
	v.h.ServeHTTP(w, r)
	for _, cookie := range w.Result().Cookies() {
		v.cookie = cookie
	}
	return w
}

func (v *visitor) signIn(user, password string, header ...string) int {
	return v.send("POST", "/console/session", fmt.Sprintf(`{"user":%q,"password":%q}`, user, password), header...).Code
}

// wantUser checks which user the console sees. An empty name means that it asks for a login.
func (v *visitor) wantUser(t *testing.T, when, name string) {
	t.Helper()
	w := v.send("GET", "/console/x", "")
	asksForLogin := w.Code == http.StatusUnauthorized && w.Header().Get("WWW-Authenticate") == ""
	if (name == "" && !asksForLogin) || (name != "" && w.Body.String() != "GET /console/x "+name) {
		t.Errorf("%s, the response is %d %q with the headers %v, want the user %q", when, w.Code, w.Body, w.Header(), name)
	}
}

func TestSession_LastsFromSignInToSignOut(t *testing.T) {
	for _, state := range []*tls.ConnectionState{nil, {}} {
		v := &visitor{h: newConsoleHandler(t), tls: state}
		v.wantUser(t, "at first", "")
		v.signIn("rea", "rea")
		v.wantUser(t, "after signing in", "rea")
		c := v.cookie
		if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || c.Secure != (state != nil) || !strings.HasSuffix(c.Name, "-8343") {
			t.Errorf("the cookie is %v, want HttpOnly, SameSite=Strict, Secure only with TLS, and the port", c)
		}
		if w := get(t, v.h, "/metrics", "", "", "Cookie", c.Name+"="+c.Value); w.Code != http.StatusUnauthorized {
			t.Errorf("GET /metrics with the cookie = %d, want 401", w.Code)
		}
		first := *v
		v.signIn("wes", "wes")
		first.wantUser(t, "with the cookie of a replaced session", "")
		second := *v
		v.send("DELETE", "/console/session", "")
		v.wantUser(t, "after signing out", "")
		second.wantUser(t, "with a copy of the cookie", "")
	}
}

func TestSession_EndsWhenItsLoginIsRevoked(t *testing.T) {
	for users, want := range map[string]string{
		"user bob on >old >new >third ~* +@all":             "bob",
		"user bob on >new ~* +@all":                         "bob",
		"user bob on >old ~* +@all":                         "",
		"user bob off >old >new ~* +@all":                   "",
		"user eve on >new ~* +@all":                         "",
		"user default on nopass ~* +@all\nuser eve on >new": "",
	} {
		v := &visitor{h: newConsoleHandler(t)}
		install := func(document string, revision uint64) {
			if err := v.h.opts.Users.Install(document, revision); err != nil {
				t.Fatal(err)
			}
		}
		const original = "user bob on >old >new ~* +@all"
		install(original, 2)
		v.signIn("bob", "new")
		install(users, 3)
		v.wantUser(t, "after the change to "+users, want)
		install(original, 4)
		v.wantUser(t, "after undoing the change to "+users, want)
	}
}

func TestSession_Expires(t *testing.T) {
	h := newConsoleHandler(t)
	now := time.Now()
	h.sessions.clock = func() time.Time { return now }
	idle := &visitor{h: h}
	busy := &visitor{h: h}
	idle.signIn("rea", "rea")
	busy.signIn("rea", "rea")
	const step = sessionIdleTime / 2
	for age := step; age < sessionLifetime; age += step {
		now = now.Add(step)
		if h.sessions.use(busy.cookie.Value) == nil {
			t.Fatalf("a session that is in use ended after %v", age)
		}
		if age == sessionIdleTime {
			idle.wantUser(t, "after the idle time", "")
		}
	}
	now = now.Add(step)
	busy.wantUser(t, "after the lifetime", "")
}

func TestSessions_OneUserCannotDisplaceAnother(t *testing.T) {
	h := newConsoleHandler(t)
	v := &visitor{h: h}
	v.signIn("wes", "wes")
	for range maxSessions {
		(&visitor{h: h}).signIn("rea", "rea")
	}
	v.wantUser(t, "after many logins of another user", "wes")
	if n := len(h.sessions.byID); n != maxUserSessions+1 {
		t.Errorf("there are %d sessions, want %d", n, maxUserSessions+1)
	}
}

func TestSignIn_IsLimitedAndRejectsOtherSites(t *testing.T) {
	v := &visitor{h: newConsoleHandler(t)}
	v.h.opts.Limiter = auth.NewLimiter(1, func() time.Time { return time.Unix(0, 0) }, nil)
	for _, c := range []struct {
		password string
		header   []string
		want     int
	}{
		{"rea", []string{"Sec-Fetch-Site", "same-site"}, 403},
		{"rea", []string{"Origin", "http://localhost:8000"}, 403},
		{"rea", []string{"Content-Type", "text/plain"}, 400},
		{"guess", nil, 403},
		{"rea", nil, 429},
	} {
		if got := v.signIn("rea", c.password, c.header...); got != c.want || v.cookie != nil {
			t.Errorf("%+v: the status is %d and the cookie is %v, want no cookie", c, got, v.cookie)
		}
	}
}

func TestSignOut_DoesNotFallBackToTheDefaultUser(t *testing.T) {
	v := &visitor{h: newConsoleHandler(t)}
	if err := v.h.opts.Users.Install("user default on nopass ~* +@all\nuser bob on >bob +get", 2); err != nil {
		t.Fatal(err)
	}
	v.wantUser(t, "at first", "default")
	v.signIn("bob", "bob")
	v.wantUser(t, "after signing in", "bob")
	v.send("DELETE", "/console/session", "")
	v.wantUser(t, "after signing out", "")
	v.signIn("", "")
	v.wantUser(t, "after choosing the default user", "default")
}
