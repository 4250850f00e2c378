package api

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/network/clientaddress"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// FindKey returns the access key that a request presents, and its role (rpc.ServerConfig). Without a key, the
// certificate's role applies. The name in a certificate need not be that of an access key.
func (a *API) FindKey(ctx context.Context, shown rpc.KeyShown) (key any, roles trust.Roles, err error) {
	var holder *keys.Holder
	switch {
	case shown.Header != "":
		holder, err = a.keys.CheckProof(ctx, shown.Header, shown.Binding)
	case shown.Certificate.Role != trust.Client:
		return nil, 0, nil
	case access.LooksLikeID(shown.Certificate.ID): // a mistake in the id must not give the whole role
		holder, err = a.checkNamedKey(ctx, shown.Certificate.ID)
	default:
		err = a.admitWithoutKey(ctx)
		if err == nil {
			return nil, 0, nil
		}
	}
	if err != nil {
		err = a.explainNotLeader(ctx, err)
		a.countKeyRefusal(err)
		return nil, 0, err
	}
	if holder.Grants.Allow(access.Need{Verb: access.Admin}) {
		return holder, trust.Admin | trust.Client, nil
	}
	return holder, trust.Client, nil
}

// nameSender records in cmd the request's source address, certificate and access key. A gateway's delegation ticket
// identifies its client's key. Only operators can name a client's key without a ticket.
func nameSender(ctx context.Context, cmd *record.Command) {
	cmd.From, cmd.ByCertificate = rpc.Caller(ctx).Unmap().AsSlice(), rpc.CertificateOf(ctx)
	if holder, ok := rpc.KeyOf(ctx).(*keys.Holder); ok {
		cmd.ByKey, cmd.Actor = holder.ID, holder.Describe()
	}
	if checked, ok := findKeysChecked(ctx); ok {
		cmd.KeyChecked = pbversion.To(checked)
	}
	if d := deciderOf(ctx); d != nil && d.caller.ticket != nil {
		cmd.ForKey, cmd.Actor = d.caller.ticket.ID, d.caller.ticket.Describe()
	}
	nameClient(ctx, cmd)
	call := state.SessionCall(cmd)
	if call.GetForKey() == "" {
		return
	}
	// Only an authenticated operator may attribute a request to another access key. Require a certificate, because
	// without TLS isOperator is true for every client.
	if cmd.ForKey == "" && cmd.ByCertificate != "" && isOperator(ctx) && access.CheckAnyID(call.ForKey) == nil {
		cmd.ForKey = call.ForKey
	}
	call.ForKey = "" // the log has no claims of others
}

// nameClient records in cmd the client of a gateway or a console. Only gateways and operators are believed.
func nameClient(ctx context.Context, cmd *record.Command) {
	d := deciderOf(ctx)
	if d == nil {
		return
	}
	c := &d.caller
	stated, _ := ctx.Value(clientaddress.ReceivedKey{}).(string)
	switch {
	case c.via != nil || c.isRelayed:
		if at := slices.IndexFunc(c.Facts, func(f access.Fact) bool { return f.Key == access.KeySourceIP }); at >= 0 {
			stated = c.Facts[at].Value
		}
	case stated == "", !c.IsGateway() && !rpc.HasRole(ctx, operators):
		return
	}
	if address, err := netip.ParseAddr(stated); err == nil {
		cmd.ClientFrom = address.Unmap().AsSlice()
	}
	if c.via != nil && c.ticket == nil {
		cmd.ForAnonymous, cmd.ForLocalKey = c.Owner == "", c.Key
	}
}

// findKeysChecked returns the metadata version at which the request's access keys were verified: the sender's, and that
// of the client for which a gateway acts. ok is false if the request has neither.
func findKeysChecked(ctx context.Context) (checked protocol.Version, ok bool) {
	holder, ok := rpc.KeyOf(ctx).(*keys.Holder)
	if ok {
		checked = holder.Checked
	}
	if d := deciderOf(ctx); d != nil && d.caller.ticket != nil && (!ok || d.caller.ticket.Checked.Less(checked)) {
		return d.caller.ticket.Checked, true
	}
	return checked, ok
}

// checkKeyKept returns Busy if the request's access key may have been revoked between its verification and the state in
// r. This ensures that a linearizable read returns no data after a revocation.
func checkKeyKept(ctx context.Context, r state.Reader) error {
	checked, ok := findKeysChecked(ctx)
	if !ok {
		return nil
	}
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return err
	}
	return state.CheckKeyKept(cluster, checked)
}

// BindOldKeys is [keys.Verbs.BindOld].
func (a *API) BindOldKeys(ctx context.Context, log *slog.Logger) (isDone bool, err error) {
	return a.keys.BindOld(ctx, log)
}

// NoteKeyUses records in the Raft log when access keys were last used. It works only on the leader.
func (a *API) NoteKeyUses(ctx context.Context) error { return a.keys.NoteUses(ctx) }

// isOperator reports whether ctx's request came with an admin key, or with an operator's certificate and no key.
func isOperator(ctx context.Context) bool {
	if holder, ok := rpc.KeyOf(ctx).(*keys.Holder); ok {
		return holder.Grants.Allow(access.Need{Verb: access.Admin})
	}
	return rpc.HasRole(ctx, operators)
}
