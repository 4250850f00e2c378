package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/logging/auditlog"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// From feature level 10 on, object rows say who has changed them, by the number of a sender. A sender is a key together
// with the users and roles in whose name it acts. It gets its number with its first change of an object, and keeps it
// for good. Sessions have no numbers of their own, so only keys, users, roles and certificates add rows.

// senderLevel is the feature level from which senders are recorded.
const senderLevel = 10

// The kinds of rows in the table of senders.
const (
	senderByNumber = 'n' // number uint64: pb.Sender
	senderNumber   = 's' // what tells one sender from others: number uint64
	senderByID     = 'i' // id: pb.SenderName, the latest
	senderByName   = 'w' // name 0x00 owner 0x00 id: pb.SenderName
)

// The ids of senders that are neither keys nor identities, or how they begin.
const (
	senderLifecycle   = "lifecycle"
	senderAnonymous   = "anonymous"
	senderLocalKey    = "local-key/"
	senderCertificate = "certificate/"
)

// maxSenderIdentities bounds the users and roles of one sender. A session has a role and a user at most.
const maxSenderIdentities = 4

// rowsOfSender is the most rows that a new sender takes.
const rowsOfSender = 2 + 2*(1+maxSenderIdentities)

// maxChangers bounds a list with each sender's last change.
const maxChangers = 16

func keyInSenders(kind byte, parts ...string) []byte {
	key := append(make([]byte, 0, 64), tableSenders, kind)
	for i, part := range parts {
		if i > 0 {
			key = append(key, 0)
		}
		key = append(key, part...)
	}
	return key
}

func keySender(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableSenders, senderByNumber}, number)
}

// origin says who has sent a command, as far as the command itself tells.
type origin struct {
	// key is the id of a key. keyless is the name of a sender without a key, a user or a role.
	key         string
	keyless     string
	certificate string
	// parent is the present name of the user or role, so that a new name makes a new sender.
	parent     string
	identities []string
}

func (s *asked) origin() origin {
	row := s.jobSender
	if row == nil {
		row = &pb.AuditRow{
			Actor: s.actor, ByKey: s.key, ByCertificate: s.certificate, ForKey: s.forKey, ForAnonymous: s.forAnonymous, ForLocalKey: s.forLocalKey,
		}
	}
	key := auditlog.SenderKey(row)
	switch {
	case s.isExpiry:
		return origin{keyless: senderLifecycle}
	case row.ForAnonymous:
		return origin{keyless: senderAnonymous}
	case row.ForLocalKey != "":
		return origin{keyless: senderLocalKey + row.ForLocalKey}
	case row.Actor != nil: // The command's own key may be the temporary one of a session.
		return origin{key: row.Actor.Key, parent: row.Actor.Parent, identities: listUsersAndRoles(row.Actor)}
	case key != "":
		return origin{key: key}
	case row.ByCertificate != "":
		return origin{certificate: row.ByCertificate}
	}
	return origin{keyless: senderAnonymous}
}

func listUsersAndRoles(actor *pb.Actor) (ids []string) {
	for _, id := range actor.Ids {
		kind := identities.KindOfID(id)
		canSend := kind == identities.User || kind == identities.Role
		if canSend && len(ids) < maxSenderIdentities {
			ids = append(ids, id)
		}
	}
	return ids
}

// sender returns the number of the running command's sender, or 0 below senderLevel. It stores a new sender, so only a
// command that changes something may call it.
func (a *applier) sender() uint64 {
	if a.asked.sender != 0 || a.level() < senderLevel {
		return a.asked.sender
	}
	o := a.asked.origin()
	key := keyInSenders(senderNumber, o.key, o.keyless, o.certificate, o.parent, strings.Join(o.identities, " "))
	if number, _, _ := a.Get(key); len(number) == 8 { // a.err records any error
		a.asked.sender = binary.BigEndian.Uint64(number)
		return a.asked.sender
	}
	a.cluster.LastSender++
	a.asked.sender = a.cluster.LastSender
	sender := &pb.Sender{Names: a.nameOrigin(o)}
	a.put(key, binary.BigEndian.AppendUint64(nil, a.asked.sender))
	a.store(keySender(a.asked.sender), sender)
	for _, name := range sender.Names {
		a.indexSenderName(name)
	}
	if role, _, hasHolder := strings.Cut(o.certificate, "/"); hasHolder { // Listings show only the role of a certificate.
		name := sender.Names[0]
		a.store(keyInSenders(senderByName, senderCertificate+role, name.Owner, name.Id), name)
	}
	return a.asked.sender
}

// indexSenderName makes name the present one of its id. Earlier names still find the id.
func (a *applier) indexSenderName(name *pb.SenderName) {
	a.store(keyInSenders(senderByID, name.Id), name)
	a.store(keyInSenders(senderByName, name.Name, name.Owner, name.Id), name)
}

// renameSender follows an import that has given a key, which may be a sender already, its name and its owner.
func (a *applier) renameSender(id string, key *record.Key) {
	if a.level() >= senderLevel && a.load(keyInSenders(senderByID, id), &pb.SenderName{}) {
		a.indexSenderName(&pb.SenderName{Id: id, Name: key.Name, Owner: cmp.Or(key.Owner, protocol.DefaultOwner)})
	}
}

func (a *applier) nameOrigin(o origin) (names []*pb.SenderName) {
	add := func(id, name, owner string) {
		names = append(names, &pb.SenderName{Id: id, Name: name, Owner: cmp.Or(owner, protocol.DefaultOwner)})
	}
	switch {
	case o.key != "":
		key := &record.Key{}
		a.load(keyClientKey(o.key), key)
		add(o.key, key.Name, key.Owner)
	case o.keyless != "":
		add(o.keyless, o.keyless, "")
	case o.certificate != "":
		holder, id, _ := strings.Cut(o.certificate, " ")
		add(senderCertificate+cmp.Or(id, holder), senderCertificate+holder, "")
	}
	for _, id := range o.identities {
		if x := a.loadIdentity(id); x.Identity != nil {
			add(id, identities.KindName(x.Kind)+"/"+x.Name, x.Owner)
		}
	}
	return names
}

// currentChange describes the running command's change of a bucket at the current log version. It is nil below senderLevel.
func (a *applier) currentChange(bucket string) *record.Change {
	if a.level() < senderLevel {
		return nil
	}
	return &record.Change{By: a.sender(), Version: VersionToPB(a.version()), UnixMs: a.dateChange(bucket)}
}

// addChange updates a list of each sender's last change. c may be nil. In a full list, the two oldest become one
// change of several senders.
func addChange(list []*record.Change, c *record.Change) []*record.Change {
	if c == nil {
		return list
	}
	list = slices.DeleteFunc(list, func(old *record.Change) bool { return old.By == c.By })
	if len(list) == maxChangers {
		list = list[1:]
		list[0].By = 0
	}
	return append(list, c)
}

// insertChange is addChange for a change that may be older than those in the list.
func insertChange(list []*record.Change, c *record.Change) []*record.Change {
	if slices.ContainsFunc(list, func(old *record.Change) bool { return old.By == c.By && old.UnixMs >= c.UnixMs }) {
		return list
	}
	list = addChange(list, c)
	slices.SortStableFunc(list, func(x, y *record.Change) int { return cmp.Compare(x.UnixMs, y.UnixMs) })
	return list
}

// noteEnder records who ends the time of o as the newest version of its name.
func (a *applier) noteEnder(o *record.Object) {
	o.EndedBy, o.EndedAsOf = a.sender(), a.asked.asOf
}

// notePromotion records how next becomes the newest version again: the version above it, purged, was just removed.
func (a *applier) notePromotion(next *Stored, purged *record.Object) {
	changesNothing := next.DeleteMarker && purged.DeleteMarker && !purged.FollowsObject
	if a.level() < senderLevel || changesNothing {
		return
	}
	firstEnd := &record.Change{By: next.EndedBy, Version: next.Replaced.GetVersion(), UnixMs: next.Replaced.GetUnixMs()}
	if next.Returned != nil {
		firstEnd = next.Returned.FirstEnd
	}
	next.Returned = &record.Return{Change: a.currentChange(next.Bucket), FollowsObject: true, FirstEnd: firstEnd}
	if purged.DeleteMarker && purged.Returned == nil {
		next.Returned.FollowsObject = false
		next.Returned.Marker = purged
	}
}

// noteLostDelete runs when v is removed and no object becomes current by that. If v is the marker of a delete, the bucket
// remembers its sender. Once the deleted object has expired too, nothing else shows an undo that the name had it.
func (a *applier) noteLostDelete(v *Stored) {
	if !v.DeleteMarker || !v.FollowsObject || a.level() < senderLevel || !a.recordsGaps(v.Bucket) {
		return
	}
	deleted := firstPeriodOf(v.Object, nil).begun
	a.changeVersionsPast(v.Bucket, func(p *record.VersionsPast) { p.LostDeletes = insertChange(p.LostDeletes, deleted) })
}

// noteUndelete records that v is put back into its old place. newest is the newest version until then, or nil.
func (a *applier) noteUndelete(v, newest *Stored) {
	if a.level() >= senderLevel {
		v.Returned = &record.Return{Change: a.currentChange(v.Bucket), FollowsObject: newest != nil && !newest.DeleteMarker}
	}
}
