package apply

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// wantedKey is a key that the cluster should have.
type wantedKey struct {
	name string
	// id is empty if it is derived from the name. secret is empty if one must be generated.
	id     string
	secret access.ImportedSecret
	// If grants, owner or policy is nil, an existing access key keeps its current value of that field.
	grants        []*pb.Grant
	owner, policy *string
	keepMs        uint64
	// ambiguous has the reasons why settings, by their names, must not get the values of the file.
	ambiguous map[string]error
	// user is the user to whom the access key belongs. It is empty for a standalone key.
	user string
	// onlyNew applies the name and the grants only when the key is created; an existing key keeps its own.
	onlyNew bool
	// keepsName leaves the name of an existing key as it is.
	keepsName bool
	// isRevoked means that the key must not exist.
	isRevoked bool
}

func parseKeys(n node, around Surroundings) (keys []wantedKey, err error) {
	entries, err := n.limitedEntries()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		k, err := parseKey(e, around)
		if err != nil {
			return nil, err
		}
		if at := slices.IndexFunc(keys, func(other wantedKey) bool { return other.id == k.id }); at >= 0 && k.id != "" {
			return nil, e.key.errorf("%s has the same id as %s; give each key its own", protocol.Quote(k.name), protocol.Quote(keys[at].name))
		}
		keys = append(keys, k)
	}
	return keys, nil
}

func parseKey(e entry, around Surroundings) (k wantedKey, err error) {
	k.name = e.key.Value
	if len(k.name) > protocol.MaxKeyNameLength {
		return k, e.key.errorf("the name of a key must be at most %d bytes long, not %d", protocol.MaxKeyNameLength, len(k.name))
	}
	if err := protocol.CheckPlainText("the name of a key", k.name); err != nil {
		return k, e.key.locate(err)
	}
	entries, err := e.value.entries()
	if err != nil {
		return k, err
	}
	if at := slices.IndexFunc(entries, func(e entry) bool { return e.key.Value == "secret" }); at >= 0 {
		return k, entries[at].key.errorf("a secret does not belong in this file; name its place with secret-file or secret-env")
	}
	fields, err := selectFields(entries, []string{
		"allow", "expires", "id", "id-env", "secret-env", "secret-file", "key-file", "owner", "user", "policy", "policy-file", "revoked",
	})
	if err != nil {
		return k, err
	}
	whole := node{e.key.Node, e.value.name}
	k.ambiguous = map[string]error{}
	if err := cmp.Or(k.parseOwnerAndPolicy(fields, around), parseField(fields, "user", &k.user, node.word)); err != nil {
		return k, err
	}
	if err := parseField(fields, "revoked", &k.isRevoked, expect(bucketsetting.ParseSwitch)); err != nil {
		return k, err
	}
	if k.isRevoked { // Its secret may be gone already.
		delete(fields, "secret-env")
		delete(fields, "secret-file")
	}
	hasOtherRights := k.user != "" || k.policy != nil && *k.policy != ""
	if _, named := fields["allow"]; named || !hasOtherRights && !k.isRevoked {
		if k.grants, err = k.parseGrants(whole, fields); err != nil {
			return k, err
		}
	}
	if n, named := fields["expires"]; named {
		if k.keepMs, err = expect(ParseKeyTime)(n); err != nil {
			return k, err
		}
		k.ambiguous["expires"] = n.checkPeriod()
	}
	found, err := around.readKey(fields)
	switch k.id, k.secret = found.ID, access.ImportedSecret(found.Secret); {
	case err != nil:
	case k.secret != "" && k.id == "":
		err = whole.errorf("a key with a secret needs id or id-env")
	case k.secret != "":
		_, err = access.NewKey(found.ID, found.Secret)
		err = whole.locate(err)
	case k.id != "":
		err = whole.locate(access.CheckAnyID(k.id))
	}
	return k, err
}

func (k wantedKey) parseGrants(key node, fields map[string]node) (grants []*pb.Grant, err error) {
	n, named := fields["allow"]
	if !named || len(n.items()) == 0 || len(n.items()) > protocol.MaxGrants {
		return nil, key.errorf("a key needs allow with 1 to %d grants, as in allow: [\"read,list:docs\"]", protocol.MaxGrants)
	}
	for _, item := range n.items() {
		g, err := parseWith(func(text string) (*pb.Grant, error) {
			text, ambiguity := literal.ReadGrant(text)
			k.ambiguous["allow"] = cmp.Or(k.ambiguous["allow"], item.locate(ambiguity))
			return parseGrantAsIs(text)
		})(item)
		if err != nil && len(n.Content) > 1 && item.Value != "" && !strings.Contains(item.Value, ":") {
			err = fmt.Errorf("%w. Between brackets, put a grant with a comma in quotes", err)
		}
		if err != nil {
			return nil, err
		}
		grants = append(grants, g)
	}
	return grants, nil
}

// readKey returns the id and the secret that the fields of a key name; either may be empty.
func (s Surroundings) readKey(fields map[string]node) (key keyfile.Key, err error) {
	for _, source := range []struct {
		field string
		read  func(word string) (keyfile.Key, error)
	}{
		{"key-file", func(path string) (keyfile.Key, error) { return keyfile.Read(s.locate(path)) }},
		{"id", readID},
		{"id-env", func(name string) (k keyfile.Key, err error) { k.ID, err = s.readVariable(name); return k, err }},
		{"secret-env", func(name string) (k keyfile.Key, err error) { k.Secret, err = s.readVariable(name); return k, err }},
		{"secret-file", func(path string) (k keyfile.Key, err error) {
			k.Secret, err = keyfile.ReadSecret(s.locate(path))
			return k, err
		}},
	} {
		n, named := fields[source.field]
		if !named {
			continue
		}
		part, err := parseWith(source.read)(n)
		if err != nil {
			return key, err
		}
		if part.ID != "" && key.ID != "" || part.Secret != "" && key.Secret != "" {
			return key, n.errorf("another field already sets this; a key must have either key-file, or one of id and id-env and one of secret-env and secret-file")
		}
		key = keyfile.Key{ID: cmp.Or(key.ID, part.ID), Secret: cmp.Or(key.Secret, part.Secret)}
	}
	return key, nil
}

func readID(id string) (keyfile.Key, error) {
	if strings.HasPrefix(id, "$") {
		return keyfile.Key{}, protocol.Errorf(protocol.InvalidArgument, "variables are not expanded; write id-env: NAME")
	}
	return keyfile.Key{ID: id}, nil
}

func (s Surroundings) locate(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(s.Dir, path)
}

// usualVariable matches the variable names that an error may show. Any other text may be the secret itself.
var usualVariable = regexp.MustCompile(`^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$|^[A-Z]{1,12}$`)

func (s Surroundings) readVariable(name string) (string, error) {
	if value, _ := s.Env(name); value != "" {
		return value, nil
	}
	if usualVariable.MatchString(name) {
		return "", protocol.Errorf(protocol.InvalidArgument, "the environment variable %s is not set, or empty", name)
	}
	return "", protocol.Errorf(protocol.InvalidArgument, "no environment variable has this name and a value; write the name alone, without $, as in APP_SECRET")
}

func (k wantedKey) plan(ctx context.Context, p *Plan, s *Setup, c *client.Client) error {
	operator := admin.New(c)
	q := &pb.KeyImportRequest{
		Id: cmp.Or(k.id, setupkey.DeriveID(c.Cluster(), k.name)), Secret: string(k.secret),
		Name: k.name, Grants: k.grants, KeepMs: k.keepMs, User: k.user, Update: true, Declared: k.secret != "",
	}
	current, err := operator.Key(ctx, q.Id)
	if err != nil && protocol.KindOf(err) != protocol.NotFound {
		return err
	}
	if k.isRevoked {
		return k.planRevocation(ctx, p, operator, q.Id, current)
	}
	defer k.refuseAmbiguous(p)
	k.grants = p.keepStoredPrefixes(Change{Kind: "key", Name: k.name}, k.grants, current.GetGrants())
	q.Grants, q.KeepGrants, q.Owner = k.grants, k.grants == nil, k.owner
	if k.policy != nil && report.PolicyText(*k.policy) != report.PolicyText(current.GetPolicy()) {
		q.Policy = k.policy
	}
	made := current == nil && k.secret == ""
	if made {
		q.Secret = access.Secret(securerandom.Bytes(access.SecretSize)).Text()
	}
	if current != nil && k.onlyNew {
		q.Name, q.Grants = current.GetName(), current.GetGrants()
	}
	if current != nil && k.keepsName {
		q.Name = current.GetName()
	}
	if current.GetEnded() {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the key %s has expired; `ashlar key import --replace` gives it more time", q.Id))
	}
	subject := Change{Kind: "key", Name: k.name, ID: q.Id}
	if subject.Refused, err = k.checkUser(ctx, s, operator, current); subject.Refused != "" || err != nil {
		subject.Setting, subject.Old, subject.New = "user", cmp.Or(current.GetUser(), none), cmp.Or(k.user, none)
		p.add(nil, subject)
		return err
	}
	trial := proto.CloneOf(q)
	if trial.DryRun = true; current == nil && k.user != "" { // An earlier step may create the user.
		if trial.User = ""; len(trial.Grants) == 0 {
			trial.Grants = []*pb.Grant{{Verbs: uint32(access.Read)}}
		}
	}
	resp, err := operator.ImportKey(ctx, trial)
	if protocol.KindOf(err) == protocol.PreconditionFailed {
		return k.planConflict(ctx, p, operator, subject, current, err)
	} else if err != nil {
		return err
	}
	k.planExpiry(p, operator, subject, current)
	if !resp.GetChanged() {
		return nil
	}
	if policy, err := access.ParseKeyPolicy([]byte(q.GetPolicy())); err == nil {
		for _, warning := range WarnOfKeyPolicy(policy) {
			p.Warnings = append(p.Warnings, "the policy of key "+k.name+": "+warning)
		}
	}
	s.warnOfAbsentBuckets(ctx, p, c, subject, k.grants)
	replacesSecret := resp.GetReplacesSecret()
	if warning := WarnOfSecret(q.Id, q.Secret); warning != "" && (current == nil || replacesSecret) {
		p.Warnings = append(p.Warnings, warning)
	}
	changes := describeChanges(subject, resp.GetBefore(), q)
	if replacesSecret {
		changes = append(changes, describeNewSecret(subject))
	}
	if current == nil && q.Id == s.firstKey {
		if err := s.planFormerFirstKeys(ctx, p, c); err != nil {
			return err
		}
	}
	p.add(func(ctx context.Context, r *Result) error {
		_, err := operator.ImportKey(ctx, q)
		switch {
		case protocol.KindOf(err) == protocol.PreconditionFailed:
			return protocol.Errorf(protocol.Changed, "%w", err) // The next plan sees what has happened.
		case made && err == nil:
			r.Secrets = append(r.Secrets, Secret{k.name, q.Id, q.Secret})
		case made:
			r.Warnings = append(r.Warnings,
				fmt.Sprintf("the key %s may have been made; if no later run prints its secret, run `ashlar key rotate %[1]s`", q.Id))
		}
		return err
	}, changes...)
	return nil
}

func describeNewSecret(subject Change) Change {
	subject.Setting, subject.Old, subject.New = "secret", "(secret)", "(another secret)"
	return subject
}

// checkUser returns why the key cannot belong to its user, or "". Without the user, grants meant to restrict the key
// would give it rights.
func (k wantedKey) checkUser(ctx context.Context, s *Setup, operator *admin.Client, current *pb.KeyInfo) (refusal string, err error) {
	owner := protocol.DefaultOwner
	if k.owner != nil {
		owner = *k.owner
	}
	switch {
	case current != nil && !strings.EqualFold(current.GetUser(), k.user):
		return "the user of a key cannot be changed; correct the field user, or give the key another name and id", nil
	case current != nil || k.user == "":
		return "", nil
	}
	return s.findMissing(ctx, operator, identitysetting.Users, owner, k.user)
}

// planConflict handles a key that was revoked, or may have had the declared secret before. current is the key as it was a moment earlier.
func (k wantedKey) planConflict(ctx context.Context, p *Plan, operator *admin.Client, subject Change, current *pb.KeyInfo, conflict error) error {
	if k.secret == "" && current == nil {
		if _, err := operator.Key(ctx, subject.ID); err == nil {
			return protocol.Errorf(protocol.Changed, "another machine has just created the key %s", subject.ID)
		}
	}
	var next string
	switch {
	case current != nil:
		subject = describeNewSecret(subject)
		next = fmt.Sprintf("declare the key's present secret; "+
			"to end the key's secret and accept the declared one instead, give the line %s:SECRET on standard input to `ashlar %s`",
			subject.ID, advice.Join(k.listImportArgs(current)...))
	case k.onlyNew:
		next = "start the server with a first key that has another id, or with none"
	default:
		next = "write `revoked: true` in its entry, and declare a new key with another name and id"
	}
	subject.Refused = protocol.AsError(conflict).Detail + "; " + next
	p.add(nil, subject)
	return nil
}

// listImportArgs returns the command that gives the key another secret. It repeats all that --replace would drop.
func (k wantedKey) listImportArgs(current *pb.KeyInfo) []string {
	name, grants := k.name, k.grants
	if k.onlyNew {
		name = current.GetName()
	}
	if k.onlyNew || grants == nil {
		grants = current.GetGrants()
	}
	args := []string{"key", "import", "--replace", "-", "--name", name, "--owner", cmp.Or(current.GetOwner(), protocol.DefaultOwner)}
	if current.GetUser() != "" {
		args = append(args, "--user", current.GetUser())
	}
	for _, grant := range report.DescribeGrants(grants) {
		args = append(args, "--allow", grant)
	}
	keep := time.Duration(k.keepMs) * time.Millisecond
	if ends := current.GetEndsUnixMs(); keep == 0 && ends > 0 {
		keep = max(time.Until(time.UnixMilli(ends)).Round(day), day)
	}
	if keep > 0 {
		args = append(args, "--expires", text.Duration(keep))
	}
	return args
}

// describeChanges lists the changes that request q makes to an access key. before is nil if the key does not exist yet.
func describeChanges(subject Change, before *pb.KeyInfo, q *pb.KeyImportRequest) (changes []Change) {
	allow := func(grants []*pb.Grant) string {
		return strings.Join(report.DescribeGrants(grants), " ")
	}
	add := func(setting, old, next string) {
		if old != next {
			change := subject
			change.Setting, change.Old, change.New = setting, old, next
			changes = append(changes, change)
		}
	}
	if before == nil {
		changes = append(changes, subject)
		add("user", none, cmp.Or(q.GetUser(), none))
	} else {
		add("name", before.GetName(), q.GetName())
	}
	if !q.GetKeepGrants() {
		add("allow", cmp.Or(allow(before.GetGrants()), none), cmp.Or(allow(q.GetGrants()), none))
	}
	if q.Owner != nil {
		add("owner", cmp.Or(before.GetOwner(), protocol.DefaultOwner), q.GetOwner())
	}
	if q.Policy != nil {
		add("policy", report.PolicyText(before.GetPolicy()), report.PolicyText(q.GetPolicy()))
	}
	if q.GetKeepMs() > 0 && before.GetEndsUnixMs() == 0 {
		add("expires", "never", text.Duration(time.Duration(q.GetKeepMs())*time.Millisecond))
	}
	return changes
}

// strongSecret is the minimum length of a secret that is not warned about as easy to guess.
const strongSecret = 16

// WarnOfSecret returns a warning if a secret is easy to guess, or "".
func WarnOfSecret(id, secret string) string {
	if secret == "" || len(secret) >= strongSecret {
		return ""
	}
	return fmt.Sprintf("the secret of the key %s is short enough to be guessed; `ashlar key rotate` gives it a strong one", id)
}
