// Package rawclient lets this module's proxies and tools send raw native protocol frames through
// the Go client.
//
//	db, err := client.Open(ctx, options)
//	…
//	err = rawclient.Of(db).Forward(ctx, partition, &request, &reply)
//
// Package client implements [API], but cannot export its methods, because their parameters have
// internal types that programs outside this module could not name. Instead, client.Client embeds a
// [Handle], whose only method is unexported, and [Of] retrieves the API from it.
package rawclient
