package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// PassLifetime is how long a block access token (pass) is valid. After that, the client requests a new one.
const PassLifetime = 10 * time.Minute

// Pass is an access token that lets a client read or write blocks on all blockservers of a cluster. A block can only be
// written with the bytes that match its hash, so a pass needs no size. It names no blockserver: copies move during a
// read, and a pass for each would make lookups three times as long.
type Pass struct {
	// Verbs is Read, Write or both.
	Verbs Verbs
	// Hash restricts the access token to one block; zero means every block.
	Hash protocol.Hash
	// Holder names the client's key (HolderOf). It is empty if the client may read every object.
	Holder string
	// Until is when the access token expires, to the second.
	Until time.Time
}

// The wire format of a block access token (pass):
//
//	format byte: 1 │ verbs 1 │ 1 for every block, or 0 │ period 4 │ until 8 │ HMAC 16 │ holder
//
// Numbers are big-endian, and until is in Unix seconds. The HMAC covers the cluster id, the block hash, and all other
// bytes of the token. The hash is not part of the token, because the request already names it.
const (
	passFormat = 1
	passMAC    = 1 + 1 + 1 + 4 + 8
	passHolder = passMAC + macSize
	// MaxPass is the maximum size of a block access token, in bytes.
	MaxPass = passHolder + IDLength
)

// passWriter encodes and signs many block access tokens with one HMAC key.
type passWriter struct {
	mac     hash.Hash
	period  uint32
	cluster protocol.ID
	text    []byte
}

func newPassWriter(key []byte, period uint32, cluster protocol.ID) *passWriter {
	return &passWriter{mac: hmac.New(sha256.New, key), period: period, cluster: cluster}
}

// appendTo appends the encoded and signed access token p to b.
func (w *passWriter) appendTo(b []byte, p Pass) []byte {
	from := len(b)
	b = append(b, passFormat, byte(p.Verbs), 0)
	if p.Hash.IsZero() {
		b[from+2] = 1
	}
	b = binary.BigEndian.AppendUint32(b, w.period)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Until.Unix()))
	w.text = append(append(w.text[:0], w.cluster[:]...), p.Hash[:]...)
	w.text = append(append(w.text, b[from:]...), p.Holder...)
	w.mac.Reset()
	w.mac.Write(w.text)
	w.text = w.mac.Sum(w.text[:0])
	return append(append(b, w.text[:macSize]...), p.Holder...)
}

func writePass(key []byte, period uint32, cluster protocol.ID, p Pass) string {
	return string(newPassWriter(key, period, cluster).appendTo(make([]byte, 0, MaxPass), p))
}

// readPass parses b as an access token for block h, and also returns its key rotation period. It checks only the
// format, not the MAC.
func readPass(b string, h protocol.Hash) (p Pass, period uint32, ok bool) {
	if len(b) < passHolder || len(b) > MaxPass || b[0] != passFormat || b[2] > 1 {
		return p, 0, false
	}
	if b[2] == 0 {
		p.Hash = h
	}
	p.Verbs, p.Holder = Verbs(b[1]), b[passHolder:]
	p.Until = time.Unix(int64(binary.BigEndian.Uint64([]byte(b[7:passMAC]))), 0)
	return p, binary.BigEndian.Uint32([]byte(b[3:7])), true
}

// IsLimited reports whether a block access token was issued to an access key that may not read every object.
func IsLimited(pass string) bool {
	p, _, _ := readPass(pass, protocol.Hash{})
	return p.Holder != ""
}

// Give issues a signed block access token for a client.
func (k *BlockKeys) Give(p Pass) string { return writePass(k.pass, k.period, k.cluster, p) }

// GiveEach issues one access token per block, using p as the template.
func (k *BlockKeys) GiveEach(blocks []protocol.Hash, p Pass) [][]byte {
	w := newPassWriter(k.pass, k.period, k.cluster)
	out, all := make([][]byte, len(blocks)), make([]byte, 0, len(blocks)*(passHolder+len(p.Holder)))
	for i, h := range blocks {
		from := len(all)
		p.Hash = h
		all = w.appendTo(all, p)
		out[i] = all[from:len(all):len(all)]
	}
	return out
}

// HasHad reports whether the access token pass proves that holder is entitled to the bytes of block h: holder has
// uploaded them, or may read an object that contains them. An expired token is still valid proof.
func (k *BlockKeys) HasHad(pass string, h protocol.Hash, holder string) bool {
	return provesPossession(pass, h, holder, k.cluster, func(period uint32) []byte {
		if !k.isNear(period) {
			return nil
		}
		return k.passes[period]
	})
}

// provesPossession is HasHad. findKey returns nil for a period whose tokens are not accepted.
func provesPossession(pass string, h protocol.Hash, holder string, cluster protocol.ID, findKey func(period uint32) []byte) bool {
	p, period, ok := readPass(pass, h)
	key := findKey(period)
	return ok && key != nil && p.Holder == holder && p.Verbs&Read != 0 &&
		hmac.Equal([]byte(pass), []byte(writePass(key, period, cluster, p)))
}

// Admit returns Unauthorized unless the access token pass allows reading or writing block h now. h is zero for a write
// that does not name its block.
func (k *NodeKeys) Admit(pass string, verb Verbs, h protocol.Hash, now time.Time) error {
	if pass == "" {
		return protocol.RefusedPass.Errorf("a client needs a pass (block access token) from the metaservers to read or write blocks, in the header %s; "+
			"if a metaserver issues none, put the cluster's file ashlar-secrets.key into its folder", protocol.HeaderPass)
	}
	p, period, ok := readPass(pass, h)
	if !ok {
		return protocol.RefusedPass.Errorf("the pass (block access token) has a format that this blockserver does not know; run the same release on all servers")
	}
	key := k.keyOf(k.sent.Pass, period)
	switch {
	case key == nil:
		return protocol.RefusedPass.Errorf("the pass (block access token) was signed with the key of period %d, and this blockserver is in period %d",
			period, k.sent.Present)
	case !hmac.Equal([]byte(pass), []byte(writePass(key, period, k.cluster, p))):
		return protocol.RefusedPass.Errorf("the pass (block access token) is not for block %s of this cluster; if no pass works, the metaservers have different files ashlar-secrets.key: put the same one into the folder of each", h.Short())
	case p.Verbs&verb == 0:
		return protocol.RefusedPass.Errorf("the pass (block access token) allows the client to %s blocks, not to %s them", p.Verbs, verb)
	case now.After(p.Until):
		return protocol.RefusedPass.Errorf("the pass (block access token) was valid until %s, and this blockserver's clock says %s", stamp(p.Until), stamp(now))
	}
	return nil
}

// HasHad is BlockKeys.HasHad for the holder of the token writer, which Admit has verified.
func (k *NodeKeys) HasHad(pass string, h protocol.Hash, writer string) bool {
	sender, _, _ := readPass(writer, protocol.Hash{})
	return provesPossession(pass, h, sender.Holder, k.cluster, func(period uint32) []byte { return k.keyOf(k.sent.Pass, period) })
}

// GiveBack issues a read token for block h to the client that has just uploaded it. pass is the client's write token,
// already verified by Admit. The result is empty if the client may read every block.
func (k *NodeKeys) GiveBack(pass string, h protocol.Hash, now time.Time) string {
	sent, _, _ := readPass(pass, h)
	if sent.Holder == "" {
		return ""
	}
	return writePass(k.keyOf(k.sent.Pass, k.sent.Present), k.sent.Present, k.cluster, Pass{
		Verbs: Read, Hash: h, Holder: sent.Holder, Until: now.Add(PassLifetime),
	})
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
