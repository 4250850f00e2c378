package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// keyID returns the id of a key that Ashlar has made, or for a name with an @ that of an imported one.
func keyID(name string) string {
	if strings.Contains(name, "@") {
		return name
	}
	return access.MakeID([10]byte(idOf(name)))
}

func grantsPB(texts ...string) []*pb.Grant {
	var out []*pb.Grant
	for _, text := range texts {
		g, err := access.ParseGrant(text)
		if err != nil {
			panic(err)
		}
		out = append(out, identities.GrantToPB(g))
	}
	return out
}

// keyVerbs are the commands about keys of clients. The first word names the key, and sealed= is
// its secret.
func (s *scenario) keyVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"key": func(a *arguments) *record.Command {
			name := a.word(0)
			return &record.Command{Body: &record.Command_PutKey{PutKey: &record.PutKey{
				Id: keyID(name), Name: name, Grants: grantsPB(a.text("allow")), Sealed: []byte(a.text("sealed")), KeepMs: a.number("keep", 0),
			}}}
		},
		"import": func(a *arguments) *record.Command {
			q := &record.ImportKey{
				Id: keyID(a.word(0)), Name: a.word(0), Grants: grantsPB(a.text("allow")), Sealed: []byte(a.text("sealed")),
				KeepMs: a.number("keep", 0), SetsEnd: a.number("ends", 0) > 0, Revive: a.number("revive", 0) > 0,
			}
			if _, given := a.get("if"); given {
				q.IfVersion = s.versionArgument(a, "if")
			}
			return &record.Command{Body: &record.Command_ImportKey{ImportKey: q}}
		},
		"rotate": func(a *arguments) *record.Command {
			q := &record.RotateKey{Id: keyID(a.word(0)), Sealed: []byte(a.text("sealed")), KeepOldMs: a.number("keep", 0)}
			if _, given := a.get("if"); given {
				q.IfVersion = s.versionArgument(a, "if")
			}
			return &record.Command{Body: &record.Command_RotateKey{RotateKey: q}}
		},
		"revoke-key": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: keyID(a.word(0))}}}
		},
		"used": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_NoteKeyUses{NoteKeyUses: &record.NoteKeyUses{Uses: []*record.KeyUse{{Id: keyID(a.word(0)), UsedUnixMs: int64(a.number("at", 0))}}}}}
		},
	}
}

func (s *scenario) keyReadVerbs() map[string]func(*arguments) string {
	return map[string]func(*arguments) string{
		"keys": s.listKeys,
		// with KEY checked=VERSION: later commands come with this key, as it was found valid at
		// that version. without: they come with none.
		"with": func(a *arguments) string {
			s.byKey, s.checked = keyID(a.word(0)), s.versionArgument(a, "checked")
			return ""
		},
		"without": func(*arguments) string { s.byKey, s.checked = "", nil; return "" },
		// from ADDRESS certificate=NAME id=ID authority=ID: where later commands come from.
		"from": func(a *arguments) string {
			s.from, s.certificate, s.authority = []byte(a.word(0)), a.text("certificate"), []byte(a.text("authority"))
			if id := a.text("id"); id != "" {
				s.certificate += fmt.Sprintf(" %x", idOf(id))
			}
			return ""
		},
		// for KEY: later commands are sent for the holder of this key. for id=TEXT: the same with any text.
		"for": func(a *arguments) string {
			if s.forKey = a.text("id"); s.forKey == "" {
				s.forKey = keyID(a.word(0))
			}
			return ""
		},
	}
}

// listKeys prints the keys as they are at the proposer's clock.
func (s *scenario) listKeys(*arguments) string {
	cluster, err := state.ClusterRow(s.m.table)
	s.requireNoError(err)
	now := state.KeyTimes{UnixMs: s.now, ElapsedMs: int64(cluster.ElapsedMs)}
	keys, _, err := state.ListKeys(s.m.table, "", 100)
	s.requireNoError(err)
	lines := map[string]string{}
	for _, k := range keys {
		line := fmt.Sprintf("%s %s sealed %s at %s", k.Name, state.GrantsFromPB(k.Grants)[0], k.Sealed, versionText(k.Version))
		if k.HasOldSecret(now) {
			line += fmt.Sprintf(", old %s", k.OldSealed)
		}
		if k.UsedUnixMs > 0 {
			line += fmt.Sprintf(", used %d", k.UsedUnixMs)
		}
		if k.HasEnded(now) {
			line += ", ended"
		}
		lines[k.Name] = line + "\n"
	}
	var out strings.Builder
	for _, name := range sortedKeys(lines) {
		out.WriteString(lines[name])
	}
	return out.String()
}

// sampleKeyCommands returns every command about keys once.
func sampleKeyCommands() []*record.Command {
	id := access.MakeID([10]byte{1, 2, 3})
	return []*record.Command{
		{NowUnixMs: 9, ByKey: id, KeyChecked: &pb.Version{Generation: 9}, From: []byte{127, 0, 0, 1}, ByCertificate: "admin/eve", ForKey: id, Body: &record.Command_PutKey{PutKey: &record.PutKey{
			Id: id, Name: "name", Grants: grantsPB("read,list:bucket/a/"), Sealed: []byte("sealed"), KeepMs: 9000,
		}}},
		{NowUnixMs: 10, Body: &record.Command_RotateKey{RotateKey: &record.RotateKey{Id: id, Sealed: []byte("other"), KeepOldMs: 1000, IfVersion: &pb.Version{Generation: 3, Counter: 2}}}},
		{Body: &record.Command_NoteKeyUses{NoteKeyUses: &record.NoteKeyUses{Uses: []*record.KeyUse{{Id: id, UsedUnixMs: 11}}}}},
		{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: id}}},
	}
}

func sampleKeyRows() []sample {
	return []sample{
		{"row key", &record.Key{
			Name: "name", Grants: grantsPB("read,list:bucket/a/"), Sealed: []byte("sealed"), Version: sampleVersion(), Created: sampleVersion(),
			CreatedUnixMs: 6, UsedUnixMs: 7, DueUnixMs: 8, DueElapsedMs: 9, OldSealed: []byte("old"), OldDueUnixMs: 11, OldDueElapsedMs: 12,
		}},
		{"row cluster of keys", &record.Cluster{Keys: 45, KeyEnded: sampleVersion()}},
		{"row audit of keys", &pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_KEY_REVOKED, ByKey: "by", Key: "key", From: []byte{127, 0, 0, 1}, ByCertificate: "admin/eve", ForKey: "for"}},
	}
}
