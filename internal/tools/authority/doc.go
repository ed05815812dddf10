// Package authority is a small certificate authority (CA) in a folder, for clusters that have no other.
//
// Example:
//
//	a, err := authority.Open("certs", time.Now())        // creates the CAs if the folder has none
//	err = a.Node("db1", []string{"db1.example", "10.0.0.1"})
//	err = a.Client("shop")
//	all, err := a.Renew(30 * 24 * time.Hour)             // and lists all certificates
//
// The folder:
//
//	ca.crt            the CA that clients trust, and that signs the certificates of clients
//	peers-ca.crt      the CA of connections between nodes; a machine with a certificate of it is accepted as a node
//	ca.key, peers-ca.key
//	db1/              the files of a node: server.crt, server.key, peer.crt, peer.key, peers-ca.crt, clients-ca.crt
//	clients/shop.crt, clients/shop.key
//
// Invariants:
//
//   - A key never leaves the file that it was created in, which only its owner can read. A new
//     certificate has a new key.
//   - No certificate is valid longer than its CA.
//   - Files appear whole or not at all. A crash between a key and its certificate leaves a pair
//     that does not match; the next run finds and replaces it.
package authority
