package keys

import (
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func createKey(r *web.Request) (err error) {
	q := &pb.KeyCreateRequest{Name: readTrimmed(r, "name")}
	// The browser also submits the form's hidden fields. Read only those of the selected access mode, so that the
	// others grant the key no rights.
	switch r.PostFormValue("access") {
	case "admin":
		q.Grants, err = parseGrants("admin")
	case "custom":
		q.Owner, q.Policy = readTrimmed(r, "owner"), readPolicy(r)
		q.Grants, err = parseGrants(r.PostFormValue("allow"))
	case "user":
		if q.Owner, q.User = readTrimmed(r, "owner"), readTrimmed(r, "user"); q.User == "" {
			return protocol.Errorf(protocol.InvalidArgument, "name the user of the key")
		}
		q.Grants, err = parseGrants(r.PostFormValue("allow"))
	default:
		q.Grants, err = readChosenGrant(r)
	}
	if err != nil {
		return err
	}
	if q.Grants == nil && q.Owner == "" && q.Policy == "" && q.User == "" {
		return protocol.Errorf(protocol.InvalidArgument, "say what the key may do, for example `read,list:docs`")
	}
	if q.KeepMs, err = readTime(r, "expires"); err != nil {
		return err
	}
	warnings := report.WarnOfNewOwner(r.Context(), r.Admin, q.Owner)
	made, err := r.Admin.CreateKey(r.Context(), q)
	if err != nil {
		return err
	}
	return showSecret(r, made.GetKey(), made.GetSecret(), warnings...)
}

func editKey(r *web.Request) error {
	k, err := readKey(r)
	if err != nil {
		return err
	}
	if r.PostFormValue("version") != k.Version { // an old form would give back what somebody has taken away
		return protocol.Errorf(protocol.Changed, "the key has changed since this page was loaded; reload it, and edit again")
	}
	q := &pb.KeyImportRequest{Id: k.ID, Update: true, Name: readTrimmed(r, "name"), Owner: new(string)}
	if q.Grants, err = parseGrants(r.PostFormValue("allow")); err != nil {
		return err
	}
	if *q.Owner, err = bucketsetting.ParseOwner(readTrimmed(r, "owner")); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the owner must be %w", err)
	}
	// The form shows the policy reformatted, so send it only if more than white space has changed.
	if policy := readPolicy(r); report.PolicyText(policy) != report.PolicyText(k.Policy) {
		q.Policy = &policy
	}
	if q.KeepMs, err = readTime(r, "expires"); err != nil {
		return err
	}
	q.Replace = r.PostFormValue("expires") != "" // Without a secret, this replaces only the expiry.
	warnings := report.WarnOfNewOwner(r.Context(), r.Admin, *q.Owner)
	resp, err := r.Admin.ImportKey(r.Context(), q)
	if err != nil {
		return err
	}
	saved := describeKey(r, resp.GetKey())
	toast := "Saved the key " + saved.Title()
	if report.LiftsLimit(resp) {
		toast = "Saved; " + report.LiftedLimit
	}
	warnings = slices.Concat(warnings, report.WarnOfAbsentBuckets(r.Context(), r.Client, q.Grants))
	if len(warnings) > 0 {
		toast += ". " + web.Sentence(warnings[0])
	}
	return r.Done(k.URL(), toast)
}

func rotateKey(r *web.Request) error {
	k, err := readKey(r)
	if err != nil {
		return err
	}
	if k.OldSecretEndsUnixMs != 0 && r.PostFormValue("ends-older") == "" {
		return protocol.Errorf(protocol.Changed, "the key has two valid secrets, and a rotation would end the older one at once; reload the page, and confirm that")
	}
	keepMs, err := readTime(r, "keep-old")
	if err != nil {
		return err
	}
	rotated, err := r.Admin.RotateKey(r.Context(), k.ID, time.Duration(keepMs)*time.Millisecond)
	if err != nil {
		return err
	}
	return showSecret(r, rotated.GetKey(), rotated.GetSecret())
}

func revokeKey(r *web.Request) error {
	k, err := readKey(r)
	if err != nil {
		return err
	}
	if err := r.Admin.RevokeKey(r.Context(), k.ID); err != nil {
		return err
	}
	return r.Done(r.Next("/keys"), "Revoked the key "+k.Title())
}

func readTrimmed(r *web.Request, field string) string {
	return strings.TrimSpace(r.PostFormValue(field))
}

func readPolicy(r *web.Request) string {
	return strings.ReplaceAll(readTrimmed(r, "policy"), "\r\n", "\n")
}

// readTime parses a form field as a duration in milliseconds. An empty field and never yield 0.
func readTime(r *web.Request, field string) (ms uint64, err error) {
	if text := r.PostFormValue(field); text != "" {
		if ms, err = apply.ParseKeyExpiry(text, time.Now()); err != nil {
			return 0, protocol.Errorf(protocol.InvalidArgument, "%s must be %w", field, err)
		}
	}
	return ms, nil
}

// readChosenGrant reads the checkboxes, the bucket and the prefix.
func readChosenGrant(r *web.Request) ([]*pb.Grant, error) {
	if len(r.PostForm["verb"]) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "choose at least one permission")
	}
	g, err := access.ParseGrant(strings.Join(r.PostForm["verb"], ",") + ":*")
	if err != nil {
		return nil, err
	}
	path, err := literal.ReadPath(r.PostFormValue("prefix"))
	if err != nil {
		return nil, err
	}
	g = access.Grant{Verbs: g.Verbs, Bucket: readTrimmed(r, "bucket")}.WithPath(path)
	return []*pb.Grant{identities.GrantToPB(g)}, g.Check()
}

// parseGrants parses one permission per line. Trailing spaces are kept, because trimming them would shorten a prefix
// and so allow more.
func parseGrants(text string) (grants []*pb.Grant, err error) {
	for line := range strings.Lines(text) {
		if line = strings.TrimLeft(strings.TrimRight(line, "\r\n"), " \t"); line == "" {
			continue
		}
		g, err := apply.ParseGrant(line)
		if err != nil {
			return nil, err
		}
		grants = append(grants, g)
	}
	return grants, nil
}
