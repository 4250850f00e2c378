package client

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// updateTimeout bounds one certificate update, even while the client is closing.
const updateTimeout = 5 * time.Second

// keepCertificate renews the certificate until the client is closed: after a third of its lifetime, as servers do, and
// whenever the cluster has replaced its CA. A last update is completed when the client is closed, because the
// program may not connect again before the old CA has expired.
func (c *Client) keepCertificate(source *trust.Source) {
	// A user who keeps the certificate and its key in separate files is responsible for renewing them.
	renews := join.IsOneFile(source)
	for closing := false; !closing; {
		inUse := join.InUse(source) // another process may have renewed it
		if renews && inUse.ShouldRenew(time.Now()) {
			renews = c.updateCertificate(source)
		}
		select {
		case <-c.life.Done():
			closing = true
		case <-source.Outdated():
			c.updateCertificate(source)
		case <-time.After(inUse.LookEvery()):
		}
	}
	select {
	case <-source.Outdated():
		c.updateCertificate(source)
	default:
	}
}

// updateCertificate gets a new certificate for this client from the current CA of the cluster. It reports whether the
// cluster issues certificates.
func (c *Client) updateCertificate(source *trust.Source) bool {
	ctx, cancel := context.WithTimeout(context.Background(), updateTimeout)
	defer cancel()
	old := join.InUse(source)
	ans, err := meta.ReadFromAny[pb.CertificateUpdateAnswer](ctx, c.meta, protocol.PathCertificateUpdate, &pb.CertificateUpdateRequest{})
	if protocol.KindOf(err) == protocol.Unsupported {
		return false
	}
	if err == nil {
		if err = join.Adopt(source, ans.GetCertificate()); protocol.KindOf(err) == protocol.Disk {
			c.cfg.Logger.Warn("the certificate was renewed for this process only, because its file cannot be replaced. Let this user write to the folder, or log in again before the certificate in the file expires",
				"file", source.Files().Cert, "ends", old.Until, "error", err)
			return true
		}
	}
	if err != nil {
		c.cfg.Logger.Warn("the certificate of this client was not renewed; retrying", "ends", old.Until, "error", err)
	}
	return true
}
