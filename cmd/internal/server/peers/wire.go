package peers

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"io"

	"github.com/ashlar/ashlar/protocol"
)

// A connection uses TLS 1.3, and carries one request and one response, in JSON. The server's certificate is not
// verified. Instead, each message proves knowledge of the cluster secret:
//
//	HMAC-SHA256(secret, 32 bytes exported from the connection under the label of the direction || body)
//
// The exporter is the TLS keying material exporter (RFC 8446, 7.5). A man in the middle cannot relay a proof, because
// its two connections export different bytes.
const (
	requestLabel  = "EXPORTER-Ashlar-Peers-Request"
	responseLabel = "EXPORTER-Ashlar-Peers-Response"
	// format is the version of the peer discovery protocol.
	format = 1
	// maxMessage bounds a message, in bytes.
	maxMessage = 16 << 10
)

type message struct {
	Format int    `json:"format"`
	Body   []byte `json:"body,omitempty"`
	Proof  []byte `json:"proof,omitempty"`
	// Refusal replaces Body and Proof in the response to a request that was not accepted.
	Refusal string `json:"refusal,omitempty"`
}

type request struct {
	// From names the sender, for the log.
	From string `json:"from"`
	// Invite asks for an Invitation.
	Invite bool `json:"invite,omitempty"`
}

type response struct {
	// Self is the sender's name in the peer list, and First the first peer in the sender's list.
	Self  string `json:"self"`
	First string `json:"first"`
	// Empty means that the sender belongs to no cluster and holds no data.
	Empty bool `json:"empty,omitempty"`
	// Cluster is set if the sender is a cluster member that can issue join tokens. A machine that is still starting
	// sets neither Cluster nor Empty.
	Cluster    string      `json:"cluster,omitempty"`
	Invitation *Invitation `json:"invitation,omitempty"`
	// Failure says why the invitation is missing.
	Failure string `json:"failure,omitempty"`
}

// Invitation is what a machine needs to join a cluster.
type Invitation struct {
	// Admin has admin addresses of metaservers.
	Admin []string `json:"admin"`
	// Token is a join token of the role admin, for one use.
	Token string `json:"token"`
}

func prove(conn *tls.Conn, secret []byte, label string, body []byte) ([]byte, error) {
	state := conn.ConnectionState()
	binding, err := state.ExportKeyingMaterial(label, nil, sha256.Size)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write(binding)
	mac.Write(body)
	return mac.Sum(nil), nil
}

// send writes body with a proof that the sender knows the cluster secret. The TLS handshake must be complete.
func send(conn *tls.Conn, secret []byte, label string, body any) (err error) {
	m := message{Format: format}
	if m.Body, err = json.Marshal(body); err != nil {
		return err
	}
	if m.Proof, err = prove(conn, secret, label, m.Body); err != nil {
		return err
	}
	return json.NewEncoder(conn).Encode(m)
}

// sendRefusal says why a request was not accepted.
func sendRefusal(conn *tls.Conn, why error) {
	_ = json.NewEncoder(conn).Encode(message{Format: format, Refusal: protocol.AsError(why).Detail})
}

// readMessage reads a message that is not verified yet.
func readMessage(r io.Reader) (m message, err error) {
	limited := &io.LimitedReader{R: r, N: maxMessage}
	if err = json.NewDecoder(limited).Decode(&m); err != nil && limited.N == 0 {
		err = protocol.Errorf(protocol.TooLarge, "the message has more than %d bytes", maxMessage)
	}
	return m, err
}

// open verifies that the sender of m knows the cluster secret, and then decodes the body.
func (m message) open(conn *tls.Conn, secret []byte, label string, body any) error {
	if m.Refusal != "" {
		return protocol.Errorf(protocol.Unauthorized, "the peer refuses: %s", protocol.Quote(m.Refusal))
	}
	if m.Format != format {
		return protocol.Errorf(protocol.Unsupported, "peer protocol version %d does not match version %d; run the same release on all machines",
			m.Format, format)
	}
	want, err := prove(conn, secret, label, m.Body)
	if err != nil {
		return err
	}
	if !hmac.Equal(m.Proof, want) {
		return protocol.Errorf(protocol.Unauthorized, "the cluster secret differs; set the same one on all machines")
	}
	return json.Unmarshal(m.Body, body)
}
