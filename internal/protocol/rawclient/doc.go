// Package rawclient lets the proxies and tools of this module send frames of the native protocol through the Go
// client.
//
//	db, err := client.Open(ctx, options)
//	…
//	err = rawclient.Of(db).Forward(ctx, partition, &request, &reply)
//
// Package client implements [API], but cannot export these methods: programs outside the module could not name
// their parameters. Instead, a client.Client embeds a [Handle], whose only method is private to this package.
package rawclient
