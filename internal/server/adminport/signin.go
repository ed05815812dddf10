package adminport

import (
	"cmp"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// This file authenticates the console's requests, and serves /console/session, through which the
// page signs in and out.

// pageHeader marks the requests of the console's page. They never use basic authentication, because
// a browser that has once been given a password keeps sending it, and cannot be told to stop.
const pageHeader = "X-Vega-Page"

// signedOut replaces the token in the cookie when the user signs out. Without a cookie, the page
// would continue as the default user if that user has no password.
const signedOut = "signed-out"

// maxSignInBytes limits the body of a request to sign in.
const maxSignInBytes = 16 << 10

// errSignIn is returned for a request from a browser that has no valid session.
var errSignIn = errors.New("you are not signed in")

// sessionCookie returns the cookie that holds token. Browsers share cookies between the ports of a
// host, so the name includes the port to keep the sessions of several nodes apart.
func sessionCookie(r *http.Request, token string) *http.Cookie {
	name := "vegadb-session"
	_, port, _ := net.SplitHostPort(r.Host)
	if number, err := strconv.ParseUint(port, 10, 16); err == nil {
		name += "-" + strconv.FormatUint(number, 10)
	}
	if r.TLS != nil {
		name = "__Secure-" + name // a page that was loaded without TLS cannot set this cookie
	}
	return &http.Cookie{
		Name: name, Value: token, Path: "/console/",
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil,
	}
}

// tokenOf returns the token in a request's session cookie, or "" if there is no such cookie.
func tokenOf(r *http.Request) string {
	cookie, err := r.Cookie(sessionCookie(r, "").Name)
	if err != nil {
		return ""
	}
	return cookie.Value
}

// consoleUser authenticates a request to the console. token is empty unless the user comes from a
// session.
func (h *handler) consoleUser(r *http.Request) (user *auth.User, token string, err error) {
	users := h.opts.Users
	if users == nil {
		return auth.Everybody(), "", nil
	}
	anonymous := users.Anonymous(remoteAddr(r))
	if anonymous != nil && (users.Open() || anonymous.Guest) {
		// There are no users to sign in as, so a cookie can only be left over from another server.
		return anonymous, "", nil
	}
	token = tokenOf(r)
	if token == "" && r.Header.Get(pageHeader) == "" {
		user, err = h.login(r, auth.Statistics)
		return user, "", err
	}
	// A default user who may not even run INFO is meant only for logging in.
	if token == "" && anonymous.May(auth.Statistics) {
		return anonymous, "", nil
	}
	if user := h.sessions.use(token); user != nil {
		return user, token, nil
	}
	if !users.Known() {
		return nil, "", auth.ErrLoading
	}
	return nil, "", errSignIn
}

// serveConsole passes a request to the console, which checks the user's permissions.
func (h *handler) serveConsole(w http.ResponseWriter, r *http.Request) {
	user, token, err := h.consoleUser(r)
	if err != nil {
		h.rejectLogin(w, err)
		return
	}
	if token != "" {
		// A long request, such as a backup, ends with its session.
		ctx, cancel := h.opts.Users.While(r.Context(), func() bool { return h.sessions.use(token) != nil })
		defer cancel()
		r = r.WithContext(ctx)
	}
	h.serveAs(user, w, r, h.opts.Console.ServeUser)
}

// sessionState is the reply to GET /console/session.
type sessionState struct {
	User      string `json:"user"`              // empty if the page must ask for a login
	SignedIn  bool   `json:"signed_in"`         // User comes from a session
	HasUsers  bool   `json:"has_users"`         // there are users to sign in as
	Anonymous bool   `json:"anonymous"`         // the default user needs no password
	Problem   string `json:"problem,omitempty"` // why the users are unknown
}

func (h *handler) describeSession(w http.ResponseWriter, r *http.Request) {
	var state sessionState
	if users := h.opts.Users; users != nil {
		state.HasUsers = users.Known() && !users.Open()
		state.Anonymous = users.Anonymous(remoteAddr(r)).May(auth.Statistics)
	}
	switch user, token, err := h.consoleUser(r); err {
	case nil:
		state.User = user.Name
		state.SignedIn = token != ""
	case errSignIn:
	case auth.ErrLoading:
		state.Problem = h.loadingText()
	default:
		h.rejectLogin(w, err)
		return
	}
	writeJSON(w, http.StatusOK, state)
}

func (h *handler) signIn(w http.ResponseWriter, r *http.Request) {
	var login struct{ User, Password string }
	// Another site cannot send this content type, even in a browser that does not report origins.
	if r.Header.Get("Content-Type") != "application/json" ||
		json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSignInBytes)).Decode(&login) != nil {
		http.Error(w, "the body must be a JSON object with a user and a password", http.StatusBadRequest)
		return
	}
	if h.opts.Users == nil {
		http.Error(w, "this server has no users", http.StatusBadRequest)
		return
	}
	name := cmp.Or(login.User, auth.DefaultName)
	grant, err := h.opts.Users.Grant(h.opts.Limiter, remoteAddr(r), name, login.Password)
	switch {
	case err == auth.ErrWrong:
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		h.rejectLogin(w, err)
	default:
		h.sessions.end(tokenOf(r))
		http.SetCookie(w, sessionCookie(r, h.sessions.begin(grant)))
		w.WriteHeader(http.StatusNoContent)
	}
}

func (h *handler) signOut(w http.ResponseWriter, r *http.Request) {
	h.sessions.end(tokenOf(r))
	http.SetCookie(w, sessionCookie(r, signedOut))
	w.WriteHeader(http.StatusNoContent)
}
