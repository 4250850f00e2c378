package apply

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// exists is the setting of the line that declares the entry itself.
const exists = "exists"

// declaration is all that a source says now.
type declaration struct {
	// values has the digest of each line's value.
	values map[line]string
	// mentioned has the entries that have no lines, and must not end: first keys, revoked keys, and what an import has left out.
	mentioned map[Entry]bool
	// lines finds a line by the Kind, Name and Setting of its change.
	lines map[Change]line
	// grants has the values of the lines with the setting allow.
	grants map[Entry][]*pb.Grant
}

func newDeclaration() declaration {
	return declaration{map[line]string{}, map[Entry]bool{}, map[Change]line{}, map[Entry][]*pb.Grant{}}
}

func (d declaration) lineOf(c Change) line {
	return d.lines[Change{Kind: c.Kind, Name: c.Name, Setting: c.Setting}]
}

// declare lists the lines of s. It also returns s without the lines for which omits is true. No secret is a line, because
// its digest would help to guess it. The cluster itself refuses the former secret of an access key.
func (s *Setup) declare(id protocol.ID, omits func(line) bool) (d declaration, rest *Setup) {
	d, rest = newDeclaration(), new(*s)
	// add takes the subject of an entry's changes. The function that it returns adds a line, and reports whether to omit it.
	add := func(kind, name string, e Entry) func(setting, value string) bool {
		return func(setting, value string) bool {
			l := line{e, cmp.Or(strings.TrimSuffix(setting, "-file"), exists)}
			d.values[l], d.lines[Change{Kind: kind, Name: name, Setting: setting}] = l.digestOf(value), l
			return omits(l)
		}
	}
	rest.cluster = declareSettings(s.cluster, add("cluster", "", Entry{Kind: "cluster", Name: "cluster"}))
	rest.buckets, rest.webhooks, rest.identities, rest.keys, rest.limits = nil, nil, nil, nil, nil
	for _, b := range s.buckets {
		say := add("bucket", b.name, Entry{Kind: "bucket", Name: b.name})
		b.settings = declareSettings(b.settings, say)
		if b.isOfFlag || !say("", "") {
			rest.buckets = append(rest.buckets, b)
		}
	}
	for _, q := range s.webhooks {
		name := q.GetWebhook().GetName()
		say := add("webhook", name, Entry{Kind: "webhook", Name: name})
		omitsEntry, omitsTarget := say("", ""), say("target", showWebhook(q.GetWebhook()))
		if !omitsEntry && !omitsTarget {
			rest.webhooks = append(rest.webhooks, q)
		}
	}
	for _, w := range s.identities {
		say := add(w.kind.Name(), w.name, w.entry())
		q, _ := identitysetting.Edit(&pb.Identity{Kind: w.kind.Kind}, w.values)
		d.grants[w.entry()] = q.GetIdentity().GetGrants()
		w.values = slices.DeleteFunc(slices.Clone(w.values), func(v identitysetting.Value) bool {
			return v.Field.Shape != identitysetting.Secret && say(v.Field.Name, v.Field.Describe(q.GetIdentity()))
		})
		if !say("", "") {
			rest.identities = append(rest.identities, w)
		}
	}
	for _, k := range s.keys {
		e := Entry{Kind: "key", Name: cmp.Or(k.id, setupkey.DeriveID(id, k.name))}
		if k.onlyNew || k.isRevoked {
			d.mentioned[e] = true
		} else {
			d.grants[e] = k.grants
			k = k.declare(add("key", k.name, e))
		}
		rest.keys = append(rest.keys, k)
	}
	for _, w := range s.limits {
		say := add(w.scope, w.name, Entry{Kind: "limit", Name: identities.LimitSubject(w.ref(id))})
		w.values = maps.Clone(w.values)
		maps.DeleteFunc(w.values, func(f *identitysetting.LimitField, n uint64) bool { return say(f.Name, fmt.Sprint(n)) })
		rest.limits = append(rest.limits, w)
	}
	return d, rest
}

func declareSettings[S any](list []wanted[S], say func(setting, value string) bool) []wanted[S] {
	return slices.DeleteFunc(slices.Clone(list), func(w wanted[S]) bool { return say(w.name, w.text) })
}

// declare never omits the key itself, because the tombstone of a revoked key refuses it.
func (k wantedKey) declare(say func(setting, value string) bool) wantedKey {
	say("", "")
	k.keepsName = say("name", k.name)
	if k.grants != nil && say("allow", describeGrants(k.grants)) {
		k.grants = nil
	}
	if k.owner != nil && say("owner", *k.owner) {
		k.owner = nil
	}
	if k.policy != nil && say("policy", report.PolicyText(*k.policy)) {
		k.policy = nil
	}
	if k.keepMs > 0 && say("expires", fmt.Sprint(k.keepMs)) {
		k.keepMs = 0
	}
	return k
}

func (w wantedIdentity) entry() Entry { return Entry{w.kind.Name(), w.owner, strings.ToLower(w.name)} }

// digestOf takes a value as a Change shows it. The order of a list does not count, nor the case of the names of identities.
func (l line) digestOf(value string) string {
	f := findField(l)
	if f != nil && f.RefersTo() != nil {
		value = strings.ToLower(value)
	}
	if l.setting == "allow" || f != nil && f.Shape == identitysetting.List {
		value = strings.Join(slices.Compact(slices.Sorted(strings.FieldsSeq(value))), " ")
	}
	return digest(value)
}

func describeGrants(grants []*pb.Grant) string {
	return cmp.Or(strings.Join(report.DescribeGrants(grants), " "), none)
}

// findKind returns nil for an entry that is no identity.
func findKind(e Entry) *identitysetting.Kind {
	if at := slices.IndexFunc(identitysetting.All, func(k *identitysetting.Kind) bool { return k.Name() == e.Kind }); at >= 0 {
		return identitysetting.All[at]
	}
	return nil
}

// findField returns nil for a line that is no field of an identity.
func findField(l line) *identitysetting.Field {
	if kind := findKind(l.Entry); kind != nil {
		if at := slices.IndexFunc(kind.Fields, func(f *identitysetting.Field) bool { return f.Name == l.setting }); at >= 0 {
			return kind.Fields[at]
		}
	}
	return nil
}
