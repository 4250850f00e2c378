package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// From feature level 3 on, the row of a revoked certificate has its number: how many were revoked before it, as four
// bytes in big-endian order. Older rows are empty, and count as 0.
//
// A revocation must outlast the certificate's expiry, because a blockserver can renew an expired certificate. The
// revocation becomes obsolete once a CA rotation that began after it is complete: the new CA issues nothing for a key
// that was revoked before the log recorded that CA, and the old CA is no longer trusted. Obsolete rows are deleted only
// when the list is long, because a server that was off may trust the old CA for a few more seconds.

// forgetAtOnce bounds the obsolete rows that one revocation deletes.
const forgetAtOnce = 100

func validateRevokeCertificate(q *pb.CertificateRevokeRequest) error {
	_, err := protocol.IDFromBytes(q.Id)
	return err
}

// revokeCertificate permanently revokes a certificate, and the join tokens that its holder has made. It is idempotent.
func (a *applier) revokeCertificate(q *pb.CertificateRevokeRequest) *record.Result {
	if _, known, _ := a.Get(keyRevoked(q.Id)); known { // a.err records any error
		return a.success()
	}
	if a.level() >= 3 {
		if a.cluster.Revoked >= protocol.MaxRevoked {
			// These rows are checked here and omitted from the command's row estimate, because changing the estimate
			// would change which commands are refused at feature level 2.
			if !a.hasRoom(forgetAtOnce + protocol.MaxJoinTokens + 2*fewRows) {
				return a.refuse(protocol.Busy, "the log entry is full; send the request again")
			}
			a.forgetNeedless()
		}
		if a.cluster.Revoked >= protocol.MaxRevokedLevel3 {
			return a.refuse(protocol.LimitExceeded,
				"there are %d revoked certificates, which is the limit. Run `ashlar certificate replace-authority`, which frees their places when it has ended, and then revoke this one again. If you have your own CA, replace its files, which invalidates this certificate too",
				a.cluster.Revoked)
		}
	} else if a.cluster.Revoked >= protocol.MaxRevoked {
		return a.refuse(protocol.LimitExceeded,
			"there are %d revoked certificates, which is the limit. To invalidate one more, invalidate those of all people and programs with `ashlar certificate replace-authority --log-in-again`; if it is that of a blockserver, remove this blockserver before. If you have your own CA, replace its files",
			a.cluster.Revoked)
	}
	a.addRevocation(q.Id)
	a.removeJoinTokens(func(t *record.JoinToken) bool { return bytes.Equal(t.MadeBy, q.Id) })
	a.takeVersion()
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_CERTIFICATE_REVOKED, Key: protocol.ID(q.Id).String()})
	return a.success()
}

// addRevocation stores the row of an id that is not revoked yet.
func (a *applier) addRevocation(id []byte) {
	var number []byte
	if a.level() >= 3 {
		number = binary.BigEndian.AppendUint32(nil, CountRevocations(a.cluster))
	}
	a.cluster.Revoked++
	a.put(keyRevoked(id), number)
}

// forgetNeedless deletes a batch of obsolete revocations: those of certificates whose CA is no longer trusted.
func (a *applier) forgetNeedless() {
	want := int(min(a.cluster.RevokedNeedless-a.cluster.RevokedForgotten, forgetAtOnce))
	if want == 0 {
		return
	}
	var needless [][]byte
	a.noteError(a.Scan([]byte{tableRevoked}, prefixEnd([]byte{tableRevoked}), func(key, value []byte) bool {
		if isNeedless(a.cluster, value) {
			needless = append(needless, slices.Clone(key))
		}
		return len(needless) < want
	}))
	for _, key := range needless {
		a.delete(key)
		a.cluster.Revoked--
		a.cluster.RevokedForgotten++
	}
}

// isNeedless reports whether the revocation with this row may be deleted.
func isNeedless(c *record.Cluster, row []byte) bool {
	number := uint32(0)
	if len(row) == 4 {
		number = binary.BigEndian.Uint32(row)
	}
	return number < c.RevokedNeedless
}

// CountRevocations returns how many certificates were ever revoked. It grows with each change of the list.
func CountRevocations(c *record.Cluster) uint32 { return c.GetRevoked() + c.GetRevokedForgotten() }

// IsRevoked reports whether the certificate with this id was revoked.
func IsRevoked(r Reader, id protocol.ID) (bool, error) {
	_, revoked, err := r.Get(keyRevoked(id[:]))
	return revoked, err
}

// Revoked returns the ids of all revoked certificates.
func Revoked(r Reader) (ids []protocol.ID, err error) {
	err = r.Scan([]byte{tableRevoked}, prefixEnd([]byte{tableRevoked}), func(key, _ []byte) bool {
		ids = append(ids, protocol.ID(key[1:]))
		return true
	})
	return ids, err
}
