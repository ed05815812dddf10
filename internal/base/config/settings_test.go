package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestSettings_DefaultsAreValid(t *testing.T) {
	c := Default()
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
}

// The exported fields of Server and the rows of the table must correspond one to one, so that every
// field can be set by a flag and every flag has an effect.
func TestSettings_EachFieldHasExactlyOneSetting(t *testing.T) {
	// setBy maps each field to the setting that sets it. Two fields have other sources.
	setBy := map[string]string{"InlineUsers": "the lines of a redis.conf", "CredentialsDir": "systemd"}
	for _, s := range Settings() {
		c := Default()
		if err := s.Set(&c, s.Example); err != nil {
			t.Errorf("the example for %s is invalid: %v", s.Name, err)
			continue
		}
		// Find the field that the setting controls by comparing the result with the defaults.
		before := reflect.ValueOf(Default())
		after := reflect.ValueOf(c)
		var changed []string
		for i := range after.NumField() {
			if after.Field(i).CanInterface() && !reflect.DeepEqual(before.Field(i).Interface(), after.Field(i).Interface()) {
				changed = append(changed, after.Type().Field(i).Name)
			}
		}
		if len(changed) != 1 {
			t.Errorf("setting %s to its example changed the fields %v, want exactly one", s.Name, changed)
			continue
		}
		if other, ok := setBy[changed[0]]; ok {
			t.Errorf("%s and %s both set %s", other, s.Name, changed[0])
		}
		setBy[changed[0]] = s.Name
	}
	for i, typ := 0, reflect.TypeFor[Server](); i < typ.NumField(); i++ {
		if typ.Field(i).IsExported() && setBy[typ.Field(i).Name] == "" {
			t.Errorf("no setting sets Server.%s", typ.Field(i).Name)
		}
	}
}

func TestSettings_TableIsWellFormed(t *testing.T) {
	// Settings share one namespace with their Redis aliases, --config and the derived Redis
	// parameters.
	names := map[string]bool{FileFlag: true}
	groups := map[string]bool{}
	for _, g := range ServerTable().Groups {
		groups[g] = true
	}
	for _, d := range derivedParameters() {
		names[d.name] = true
	}
	for _, s := range Settings() {
		for _, n := range []string{s.Name, s.Redis} {
			if n == "" || (n == s.Name && n == s.Redis && names[n]) {
				continue
			}
			if names[n] {
				t.Errorf("the name %s is used twice", n)
			}
			names[n] = true
			if n != strings.ToLower(n) || strings.Contains(n, "_") {
				t.Errorf("the name %s is not in lower case with hyphens", n)
			}
			if Lookup(strings.ToUpper(n)).Name != s.Name {
				t.Errorf("Lookup(%q) did not return the setting %s", strings.ToUpper(n), s.Name)
			}
		}
		if !groups[s.Group] {
			t.Errorf("%s is in an unknown group %q", s.Name, s.Group)
		}
		if s.Help == "" || strings.HasSuffix(s.Help, ".") {
			t.Errorf("the help text for %s is empty or ends with a period", s.Name)
		}
	}
	if Lookup("no-such-setting") != nil || Lookup("") != nil {
		t.Error("Lookup of an unknown or empty name returned a setting, want nil")
	}
}

// CONFIG GET shows every setting, so no setting may contain a secret, although it may contain the
// path of a file that does. The only exception is requirepass, which Redis also shows.
func TestSettings_NoSettingHoldsASecret(t *testing.T) {
	for _, s := range Settings() {
		for _, word := range []string{"password", "secret", "token"} {
			if strings.Contains(s.Name+" "+s.Type(), word) && !strings.HasSuffix(s.Name, "-file") &&
				!slices.Contains([]string{"requirepass", "acl-password-hash"}, s.Name) {
				t.Errorf("%s appears to hold a secret, which CONFIG GET and vega-server config would reveal", s.Name)
			}
		}
	}
}
