// Package authtest provides ACL rules for the kinds of users that tests commonly need.
package authtest

import "fmt"

// Admin allows every command on every key and channel.
const Admin = "~* &* +@all"

// applicationRules allows every command except those that affect other clients.
const applicationRules = "+@all -@admin -flushall -flushdb -swapdb -migrate -memory|purge +role " +
	"-script|flush -script|kill -function|flush -function|kill -function|restore"

// Writer returns the rules for an application that reads and writes the keys and channels that
// start with prefix. An empty prefix allows all keys and channels.
func Writer(prefix string) string {
	if prefix == "" {
		return "~* &* " + applicationRules
	}
	// The "**" also allows PSUBSCRIBE to any narrower pattern under the prefix.
	return fmt.Sprintf("~%s* &%[1]s** %s -function|load -function|delete", prefix, applicationRules)
}

// Reader is like Writer but denies writes. It adds a selector for EVAL, EVALSHA and FCALL, because
// those commands require write permission on their keys even if the script only reads.
func Reader(prefix string) string {
	// "%R" turns Writer's leading key pattern into a read-only one. SORT, BITFIELD and the
	// GEORADIUS commands are in @write but have read-only forms, so they are allowed again.
	return fmt.Sprintf("%%R%s -@write -publish -spublish +sort +bitfield +georadius +georadiusbymember "+
		"(~%s* +eval +evalsha +fcall)", Writer(prefix), prefix)
}
