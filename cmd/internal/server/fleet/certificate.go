package fleet

import (
	"context"
	"net"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/network/resolve"
	metaadmin "github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// All disks of a blockserver have the same certificate. So the node needs a new key before that of a forgotten disk can be
// revoked. Only an operator can give it one: a thief could otherwise outlast every revocation with a new key.

// newKeyTokenTime is how long the join token for a node's new key is valid.
const newKeyTokenTime = 5 * time.Minute

// RevokeCertificate gives a running blockserver a certificate for a new key, and revokes the former one. Unless wanted is
// zero, the node must have that certificate. The error is Unsupported if the cluster issues no certificates.
func (c Client) RevokeCertificate(ctx context.Context, number uint32, wanted protocol.ID) error {
	n, _, err := c.findDisks(ctx, number, restartTimeout)
	if err != nil {
		return err
	}
	old, err := c.readCertificateID(ctx, n)
	if err != nil {
		return err
	}
	if !wanted.IsZero() && old != wanted {
		return protocol.Errorf(protocol.WrongCluster, "your login is for another cluster")
	}
	var token metaadmin.CreatedToken
	err = c.app.WithLeader(ctx, func(ctx context.Context, leader *metaadmin.Client, addr string) (err error) {
		token, err = leader.CreateToken(ctx, addr, metaadmin.NewToken{Role: trust.Block.String(), KeepMs: uint64(newKeyTokenTime.Milliseconds()), Uses: 1})
		return err
	})
	if err != nil {
		return err
	}
	err = c.replaceCertificate(ctx, n, old, token.Token)
	if err != nil {
		return protocol.Errorf(protocol.Unavailable,
			"the certificate of node %d may still be valid: %s. Once the node has a new one, `ashlar certificate revoke --force %s` ends it",
			number, protocol.AsError(err).Detail, old)
	}
	c.app.Screen.Notef("node %d has a new certificate, and its former one, %s, is revoked", number, old)
	return nil
}

func (c Client) replaceCertificate(ctx context.Context, n *pb.BlockNode, old protocol.ID, token string) error {
	err := c.Blockservers.Call(ctx, n.GetAddress(), protocol.PathNewCertificate, &pb.NewCertificateRequest{JoinToken: token}, &pb.NewCertificateAnswer{})
	if err != nil {
		return err
	}
	err = repeatWhileUnavailable(ctx, reopenTimeout, func() error {
		id, err := c.readCertificateID(ctx, n)
		if err == nil && id == old {
			return protocol.Errorf(protocol.Unavailable, "the node does not use its new certificate")
		}
		return err
	})
	if err != nil {
		return err
	}
	return admin.New(c.Cluster).RevokeCertificate(ctx, old)
}

// readCertificateID returns the id of the certificate that a node presents.
func (c Client) readCertificateID(ctx context.Context, n *pb.BlockNode) (none protocol.ID, _ error) {
	source, err := c.app.Trust()
	if err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, app.BlockserverTimeout)
	defer cancel()
	conn, err := source.Dial(ctx, n.GetAddress(), trust.Block, func(ctx context.Context) (net.Conn, error) { return resolve.Dial(ctx, n.GetAddress()) })
	if err != nil {
		return none, protocol.Errorf(protocol.Unavailable, "node %d: %w", n.GetNode(), err)
	}
	defer conn.Close()
	secured, isSecured := conn.(*trust.Conn)
	if !isSecured {
		return none, protocol.Errorf(protocol.Unsupported, "node %d has no certificate, because the cluster has no TLS", n.GetNode())
	}
	return secured.ID(), nil
}

// RevokeForgotten ends the certificate on a disk that a node has just forgotten.
func (c Client) RevokeForgotten(ctx context.Context, node uint32) {
	err := c.RevokeCertificate(ctx, node, protocol.ID{})
	if protocol.KindOf(err) != protocol.Unsupported { // the disks have no certificate
		warnOfCertificate(c.app, node, err)
	}
}

// revokeForgottenHere is RevokeForgotten on the blockserver's machine, which need not have a login.
func revokeForgottenHere(ctx context.Context, a *app.App, disk role.Forgotten) {
	switch {
	case disk.Certificate.IsZero():
	case !a.TLS.IsSet():
		warnOfCertificate(a, disk.Node, protocol.Errorf(protocol.Unauthorized, "you are not logged in here"))
	default:
		err := WithClient(ctx, a, func(ctx context.Context, c Client) error {
			return c.RevokeCertificate(ctx, disk.Node, disk.Certificate)
		})
		warnOfCertificate(a, disk.Node, err)
	}
}

// warnOfCertificate does not fail the command, because the disk is forgotten, and a second run would be refused.
func warnOfCertificate(a *app.App, node uint32, cause error) {
	if cause != nil {
		a.Screen.Notef("ashlar: warning: the old disk has the node's certificate, which was not revoked: %s\n"+
			"Where you have logged in, run `ashlar certificate revoke --node %d`", protocol.AsError(cause).Detail, node)
	}
}
