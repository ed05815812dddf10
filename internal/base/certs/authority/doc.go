// Package authority implements a small certificate authority (CA) that keeps its files in a
// directory. It is meant for clusters that need TLS but have no existing CA.
//
//	a, err := authority.Open("certs", time.Now()) // creates the CAs if necessary
//	err = a.Node("db1", []string{"db1.example", "10.0.0.1"})
//	err = a.Client("shop")
//	all, err := a.Renew(30 * 24 * time.Hour) // also lists all certificates
//
// # Files
//
// There are two separate CAs, because any machine that presents a certificate from the peer CA is
// accepted as a cluster node.
//
//	ca.crt, ca.key              the CA that clients trust, which also signs client certificates
//	peers-ca.crt, peers-ca.key  the CA for connections between nodes
//	db1/                        one node's files: server.crt, server.key, peer.crt, peer.key,
//	                            peers-ca.crt and clients-ca.crt
//	clients/shop.crt, .key      one client's certificate and key
//
// # Invariants
//
//   - A private key is never copied out of the file in which it was created, and only the owner can
//     read that file. Every new certificate is issued for a new key.
//   - No certificate outlives the CA that signed it.
//   - Each file is written atomically. A crash between writing a key and writing its certificate
//     leaves a mismatched pair, which the next run detects and replaces.
package authority
