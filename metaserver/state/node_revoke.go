package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// From feature level 10 on, the entry that removes a node also revokes its certificates. The disks of `ashlar server`
// share one login, which names any node of their machine. So logins are revoked with the machine's last node. While the
// machine stays, it replaces and revokes its login by itself.

// revokeWithNode revokes what the node of q holds, or changes nothing. The node is still a member.
func (a *applier) revokeWithNode(q *record.RemoveNode) error {
	n := a.node(q.Node)
	if a.level() < 10 || len(n.Certificate) == 0 {
		return nil
	}
	ids := []protocol.ID{protocol.NodeCertificates(protocol.ID(n.Identity))}
	for _, named := range listNodesOfEndingLogins(a.m.nodes, n, q.EndsLogins) {
		ids = append(ids, protocol.NodeLogins(protocol.ID(named.Identity)))
	}
	// These rows are not in the command's estimate, because that decides which commands lower levels refuse.
	if !a.hasRoom(len(ids) + protocol.MaxJoinTokens + forgetAtOnce + 2*fewRows + maxLayouts) {
		return protocol.Errorf(protocol.Busy, "the log entry is full; send the request again")
	}
	if a.cluster.Revoked >= protocol.MaxRevoked {
		a.forgetNeedless()
	}
	if int(a.cluster.Revoked)+len(ids) > protocol.MaxRevokedLevel3 {
		return protocol.Errorf(protocol.LimitExceeded,
			"the certificates of node %d cannot be revoked, because %d are revoked already. Run `ashlar certificate replace-authority`, which frees their places, and then remove the node",
			q.Node, a.cluster.Revoked)
	}
	for _, id := range ids {
		if _, known, _ := a.Get(keyRevoked(id[:])); !known { // a.err records any error
			a.addRevocation(id[:])
		}
	}
	a.removeJoinTokens(func(t *record.JoinToken) bool {
		return slices.ContainsFunc(ids, func(id protocol.ID) bool { return bytes.Equal(t.MadeByLogin, id[:]) })
	})
	return nil
}

// findLoginOfSender returns protocol.NodeLogins for the node that the sender's login names; nil if it names none.
func (a *applier) findLoginOfSender() []byte {
	name, _, _ := strings.Cut(a.asked.certificate, " ")
	text, isLogin := strings.CutPrefix(name, "admin/")
	identity, err := protocol.ParseID(text)
	if a.level() < 10 || !isLogin || err != nil {
		return nil
	}
	id := protocol.NodeLogins(identity)
	return id[:]
}

// listNodesOfEndingLogins returns the nodes whose logins end with the removal of n: none, n, or the newest nodes that
// its machine has had.
func listNodesOfEndingLogins(all []*record.Node, n *record.Node, endsLogins *bool) []*record.Node {
	switch {
	case endsLogins != nil && !*endsLogins:
		return nil
	case endsLogins != nil || n.Machine == "":
		return []*record.Node{n}
	}
	named := []*record.Node{n}
	for _, other := range slices.Backward(all) {
		switch {
		case other == n || other.Machine != n.Machine:
		case IsMember(other):
			return nil
		case len(named) < 2*protocol.MaxDisks:
			named = append(named, other)
		}
	}
	return named
}
