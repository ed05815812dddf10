// Package authtest has the ACL rules of the typical users in tests.
package authtest

import "fmt"

// Admin allows everything.
const Admin = "~* &* +@all"

// application allows all commands but those that concern other clients.
const application = "+@all -@admin -flushall -flushdb -swapdb -migrate -memory|purge +role " +
	"-script|flush -script|kill -function|flush -function|kill -function|restore"

// Writer allows an application to use the keys and channels with a prefix, which may be empty.
func Writer(prefix string) string {
	if prefix == "" {
		return "~* &* " + application
	}
	return fmt.Sprintf("~%s* &%[1]s** %s -function|load -function|delete", prefix, application)
}

// Reader is Writer without writes. Its selector is for scripts, which need the right to write their keys.
func Reader(prefix string) string {
	return fmt.Sprintf("%%R%s -@write -publish -spublish +sort +bitfield +georadius +georadiusbymember "+
		"(~%s* +eval +evalsha +fcall)", Writer(prefix), prefix)
}
