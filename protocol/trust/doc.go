// Package trust makes connections with TLS 1.3 on which both sides have a certificate. So every
// process knows which role and which id the other side has. The certificates come from files that
// the user names.
//
// A certificate names its holder in a URI among its subject alternative names:
//
//	spiffe://CLUSTER/ashlar/ROLE or spiffe://CLUSTER/ashlar/ROLE/ID
//
// This is the form of SPIFFE, so cert-manager, Vault's PKI and openssl can all issue it, and a
// CA can restrict who gets which name. CLUSTER is a name that the user chooses. Both sides
// must have the same one, so clusters can share a CA. ROLE is one of [Meta], [Block], [Admin],
// [Client] and [Metrics]. With ID, a server's certificate is for the one server that has this id.
//
// A [Source] reads the files, and reads them again when they have changed. It has a method for
// each side of a connection:
//
//   - [Source.Dial] connects to a server. It fails unless the server's certificate
//     comes from a known authority, is for the host that was dialed, and has the right role.
//   - [Source.Accept] is for servers. It sends the server's certificate and asks for the
//     client's. [Conn.Check] verifies the client's certificate, and its role, for each request.
//     This happens after the handshake. So a client that is refused gets a response which says
//     why, and a port can serve health checks without a certificate.
//
// [CheckServer] compares the id and the addresses that a server claims with its certificate.
//
// TLS sessions are not resumed, so both sides send their certificates on every connection.
// [MaxAge] bounds the age of a connection. A nil *Source means no TLS.
package trust
