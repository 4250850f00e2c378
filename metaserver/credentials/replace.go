package credentials

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// A cluster replaces its own CA in two steps, which are in the log (docs/internals/authority.md). First,
// the log names a successor. The leader has its key, and gives it to the other metaservers. All servers get
// new certificates. When the leader has seen a new certificate of each server, the log drops the old
// CA.

const (
	// SuccessorFile holds the private key of the next CA during a rotation, until that CA is recorded in the Raft log.
	SuccessorFile = "ashlar-authority-next.pem"
	// authorityEvery is the interval at which the log and the other servers are polled.
	authorityEvery = time.Second
	// askAtOnce bounds how many servers are asked for their certificates at the same time.
	askAtOnce = 64
	// askTimeout bounds one request to another server, which may accept connections and never respond.
	askTimeout = 3 * time.Second
)

// MakeSuccessor makes another CA, saves it, and returns its certificates and its id for the log.
func (k *Keeper) MakeSuccessor() (certificates [][]byte, issuer []byte, err error) {
	if k.cfg.Insecure {
		return nil, nil, protocol.Errorf(protocol.PreconditionFailed,
			"this metaserver runs with --insecure, so others could read the key of the CA; turn on TLS everywhere first")
	}
	next, err := k.Authority().NewSuccessor()
	if err != nil {
		return nil, nil, err
	}
	certificates, issuer = namesOf(next)
	return certificates, issuer, k.cfg.save(next, SuccessorFile)
}

// namesOf returns the public description of a CA that the log stores.
func namesOf(a *authority.Authority) (certificates [][]byte, issuer []byte) {
	for _, cert := range a.Certificates() {
		certificates = append(certificates, cert.Raw)
	}
	return certificates, a.Certificates()[0].SubjectKeyId
}

// replacement is what the log knows about the CAs, and about the servers that must use them.
type replacement struct {
	row     *record.Authorities
	members []*record.MetaMember
	nodes   []*record.Node
}

func (k *Keeper) readReplacement(ctx context.Context, level pb.Level) (r replacement, err error) {
	v, err := k.server.Replica.View(ctx, level, protocol.Version{})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, v.Close()) }()
	if r.row, err = state.Authorities(v); err != nil || len(r.row.GetCertificates()) < 2 {
		return r, err
	}
	if r.members, err = state.MetaMembers(v); err != nil {
		return r, err
	}
	r.nodes, err = state.Nodes(v)
	return r, err
}

// WaitsFor names the servers that do not use the new CA yet. known is false unless this server has asked
// them.
func (k *Keeper) WaitsFor() (names []string, known bool) {
	if names := k.waitsFor.Load(); names != nil {
		return *names, true
	}
	return nil, false
}

// Lead drives the CA rotation while this server leads.
func (k *Keeper) Lead(ctx context.Context) {
	defer k.waitsFor.Store(nil)
	told := map[string]trust.Pin{}
	for sleep.ToTick(ctx, authorityEvery) {
		if err := k.continueReplacement(ctx, told); err != nil && ctx.Err() == nil {
			k.cfg.Logger.Info("the replacement of the CA goes on later", "error", err)
		}
	}
}

// continueReplacement advances the CA rotation as far as possible. told has the CAs that each server last presented.
func (k *Keeper) continueReplacement(ctx context.Context, told map[string]trust.Pin) error {
	r, err := k.readReplacement(ctx, pb.Level_LEVEL_LINEARIZABLE)
	if err != nil {
		return err
	}
	if len(r.row.GetCertificates()) < 2 {
		k.waitsFor.Store(nil)
		return nil
	}
	if k.cfg.Insecure {
		return protocol.Errorf(protocol.PreconditionFailed, "this metaserver runs with --insecure, so others could read the key of the CA")
	}
	if err := k.follow(r.row); errors.Is(err, errNoKey) {
		// The server that had the new CA's key may be lost. All servers still trust the old CA, so the rotation can
		// restart with another new CA.
		return k.replaceSuccessor(ctx, r.row)
	} else if err != nil {
		return err
	}
	servers := k.serversOf(r)
	want := trust.ChainOf(k.Authority().Certificates())
	for some := range slices.Chunk(slices.DeleteFunc(slices.Clone(servers), func(x certified) bool { return told[x.id] == want }), askAtOnce) {
		k.askCertificates(ctx, some, told)
	}
	waits, drop := []string{}, &record.DropOldAuthority{IfVersion: r.row.GetVersion(), Members: []string{k.server.ID}}
	for _, x := range servers {
		switch {
		case told[x.id] != want:
			waits = append(waits, x.name)
			if x.role == trust.Meta {
				k.giveAuthority(ctx, x)
			}
		case x.role == trust.Meta:
			drop.Members = append(drop.Members, x.id)
		default:
			drop.Nodes = append(drop.Nodes, x.node)
		}
	}
	if k.source.Chain() != want { // its disk may be full
		waits = append(waits, fmt.Sprintf("metaserver %.12s (%s)", k.server.ID, k.server.Address))
	}
	k.waitsFor.Store(&waits)
	if len(waits) > 0 || r.row.GetKeepOld() {
		return nil
	}
	if !k.joins.TryLock() {
		return protocol.Errorf(protocol.Unavailable, "a metaserver is joining")
	}
	defer k.joins.Unlock()
	// A metaserver may have joined since the log was read.
	for _, joined := range k.server.Replica.Status().Members {
		if !slices.ContainsFunc(r.members, func(m *record.MetaMember) bool { return m.GetId() == joined.ID }) {
			return protocol.Errorf(protocol.Unavailable, "metaserver %s is joining", joined.ID)
		}
	}
	if err := k.server.Propose(ctx, &record.Command{Body: &record.Command_DropOldAuthority{DropOldAuthority: drop}}); err != nil {
		return err
	}
	k.cfg.Logger.Info("all servers use the new CA, and the old one is no longer trusted")
	return nil
}

// BeginJoin is called before another metaserver becomes a member, and keeps a CA rotation from dropping the old CA
// until end is called. If the old CA is already dropped, a metaserver that has only that CA is refused, because nobody
// would trust it. shown are the certificates that the caller presented. A nil Keeper refuses nobody.
func (k *Keeper) BeginJoin(ctx context.Context, shown []*x509.Certificate) (end func(), err error) {
	if k == nil || len(shown) == 0 {
		return func() {}, nil
	}
	k.joins.RLock()
	r, err := k.readReplacement(ctx, pb.Level_LEVEL_LINEARIZABLE)
	if err == nil && len(r.row.GetCertificates()) < 2 && !slices.ContainsFunc(shown[1:], k.Authority().Certificates()[0].Equal) {
		err = joining.NeedToken(protocol.Errorf(protocol.InvalidArgument,
			"the cluster has replaced its CA while this metaserver was joining; delete its folder, and start it with a new --token"))
	}
	if err != nil {
		k.joins.RUnlock()
		return nil, err
	}
	return k.joins.RUnlock, nil
}

// replaceSuccessor names another successor CA, because the current successor's key is lost. If this server already uses
// a successor, that one is named, so the list of CAs does not grow with each loss.
func (k *Keeper) replaceSuccessor(ctx context.Context, row *record.Authorities) error {
	certificates, issuer := namesOf(k.Authority())
	if len(certificates) < 2 {
		var err error
		if certificates, issuer, err = k.MakeSuccessor(); err != nil {
			return err
		}
	}
	return k.server.Propose(ctx, &record.Command{Body: &record.Command_ReplaceAuthority{ReplaceAuthority: &record.ReplaceAuthority{
		Certificates: certificates, Issuer: issuer, KeepOld: row.GetKeepOld(), LogInAgain: row.GetLogInAgain(), IfVersion: row.GetVersion(),
	}}})
}

// certified is another server whose certificate must come from the new CA.
type certified struct {
	id, name, addr string
	role           trust.Roles
	node           uint32
}

// serversOf lists all servers but this one.
func (k *Keeper) serversOf(r replacement) (out []certified) {
	for _, m := range r.members {
		if m.GetId() != k.server.ID {
			out = append(out, certified{
				id: m.GetId(), name: fmt.Sprintf("metaserver %.12s (%s)", m.GetId(), m.GetClientAddress()), addr: m.GetAdminAddress(), role: trust.Meta,
			})
		}
	}
	for i, n := range r.nodes {
		if state.IsMember(n) {
			out = append(out, certified{
				id: hex.EncodeToString(n.GetIdentity()), name: fmt.Sprintf("blockserver %d (%s)", i+1, n.GetAddress()),
				addr: n.GetAddress(), role: trust.Block, node: uint32(i + 1),
			})
		}
	}
	return out
}

// askCertificates records in told which CAs the servers present.
func (k *Keeper) askCertificates(ctx context.Context, servers []certified, told map[string]trust.Pin) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, x := range servers {
		asking.Go(func() {
			if chain, err := k.askCertificate(ctx, x); err == nil {
				mu.Lock()
				defer mu.Unlock()
				told[x.id] = chain
			}
		})
	}
	asking.Wait()
}

func (k *Keeper) askCertificate(ctx context.Context, x certified) (chain trust.Pin, err error) {
	conn, err := k.source.Dial(ctx, x.addr, x.role, func(ctx context.Context) (net.Conn, error) {
		return resolve.Dial(ctx, x.addr)
	})
	if err != nil {
		return chain, err
	}
	defer func() { _ = conn.Close() }()
	secured, ok := conn.(*trust.Conn)
	if !ok {
		return chain, protocol.Errorf(protocol.Unauthorized, "%s has no TLS", x.name)
	}
	return secured.Chain(), trust.CheckServer(conn, x.id)
}

// giveAuthority sends the key of the CA to another metaserver. It goes only to addresses in the log.
func (k *Keeper) giveAuthority(ctx context.Context, x certified) {
	text, err := k.Authority().PEM()
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		err = k.server.SendAuthority(ctx, x.addr, string(text))
	}
	if err != nil && ctx.Err() == nil {
		k.cfg.Logger.Info("a metaserver does not have the new CA yet", "server", x.name, "error", err)
	}
}
