package minioimport

import (
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// maxKeyLife is how long a key that has an expiry can last.
const maxKeyLife = protocol.MaxKeyKeepMs * time.Millisecond

// key is the access key of a user, or a service account.
type key struct {
	id, name string
	secret   access.ImportedSecret
	// limit is the policy that restricts the key to a subset of its user's permissions, or "".
	limit    string
	inactive bool
	// ends is the expiry time, or zero for none.
	ends           time.Time
	hasDescription bool

	// isHere is set if the cluster has an identical key, and replaces if the run changes an existing key.
	isHere, replaces, failed bool
}

// limit is the policy of a service account.
type limit struct {
	*miniopolicy.Translation
	err error
}

func (p *plan) loseKey(id, why string) {
	p.lostKeys++
	p.leaveOut("key", id, "is left out: "+why)
}

// findObstacle returns why a MinIO service account cannot be assigned to an imported user, or "" if it can.
func (p *plan) findObstacle(id string, s serviceAccountEntry, rootUser string) string {
	_, hasUser := p.archive.users[s.Parent]
	_, isUser := p.archive.users[id]
	switch {
	case s.Claims.LDAPUser != "" || s.Claims.Subject != "":
		return fmt.Sprintf("it belongs to %s, who signs in by LDAP or OIDC; people make their own keys in the console here", quote(s.Parent))
	case isUser:
		return "a user has the same access key"
	case id == "site-replicator-0":
		return "it serves MinIO's site replication"
	case !hasUser && (s.Parent != rootUser || rootUser == ""):
		// Do not assume that an unknown parent is the root user: it may be a former root user, whose service accounts
		// have no rights in MinIO.
		return fmt.Sprintf("its parent %s is not a user in the archive; if that is MinIO's root, name it with --root-user", quote(s.Parent))
	}
	return ""
}

func (p *plan) addKey(x *item, k *key) {
	if _, err := access.NewKey(k.id, string(k.secret)); err != nil {
		p.loseKey(k.id, protocol.AsError(err).Detail+"; `ashlar key create --user` makes a new one")
		return
	}
	x.keys = append(x.keys, k)
}

func (p *plan) addServiceAccount(x *item, id string) {
	s := p.archive.serviceAccounts[id]
	k := &key{id: id, secret: s.SecretKey, inactive: p.isOff("key", id, s.Status), hasDescription: s.Description != ""}
	if len(s.Name) <= protocol.MaxKeyNameLength && protocol.CheckPlainText("", s.Name) == nil {
		k.name = s.Name
	}
	if s.Expiration.Unix() > 0 { // MinIO writes the year 1970 for none
		if k.ends = s.Expiration; !k.ends.After(p.now) {
			p.warn("key", id, "has expired, and is not imported")
			return
		} else if k.ends.Sub(p.now) > maxKeyLife {
			p.warn("key", id, "expires in ten years, which is the limit here, and not on %s", text.Time(k.ends.Local()))
		}
	}
	for _, name := range s.Groups {
		if g := p.groupOf[name]; g == nil || !slices.Contains(x.needs, g) {
			p.loseKey(id, fmt.Sprintf("it is in the group %s, and its user is not", quote(name)))
			return
		}
	}
	switch {
	case !miniopolicy.IsEmpty(s.SessionPolicy):
		l := p.translateLimit(x, s.SessionPolicy)
		if l.err != nil {
			p.loseKey(id, "its policy cannot be imported: "+l.err.Error())
			return
		}
		k.limit = l.Text
		p.addRemarks("key", id, "in its policy, ", l.Translation)
	case s.Claims.Policy == "embedded-policy":
		p.loseKey(id, "it has a policy of its own, which is not in the archive")
		return
	}
	p.addKey(x, k)
}

func (p *plan) translateLimit(x *item, source []byte) *limit {
	user := ""
	if x.want.Name != x.name {
		user = x.name
	}
	at := [2]string{user, string(source)}
	if l := p.limits[at]; l != nil {
		return l
	}
	l := &limit{}
	p.limits[at] = l
	l.Translation, l.err = miniopolicy.TranslateLimit(source, user, p.acceptsWider)
	return l
}

// warnOfKeys gives one warning with a count for each problem that many keys may share.
func (p *plan) warnOfKeys() {
	weak, described := 0, 0
	for _, x := range p.users {
		for _, k := range x.keys {
			if apply.WarnOfSecret(k.id, string(k.secret)) != "" {
				weak++
			}
			if k.hasDescription {
				described++
			}
		}
	}
	if weak > 0 {
		p.warn("archive", "", "it has %s short enough to be guessed; `ashlar key rotate` gives a key a strong one", text.Count(weak, "secret"))
	}
	if described > 0 {
		p.warn("archive", "", "it has %s with a description; keys here have only a name", text.Count(described, "service account"))
	}
}
