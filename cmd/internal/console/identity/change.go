package identity

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// input is a field of a form.
type input struct {
	*identitysetting.Field
	Value string
}

// listInputs returns the form fields for identity x. If x has no name, they are those of the creation form.
func (p pages) listInputs(x *pb.Identity) (inputs []input) {
	for _, f := range p.FieldsOf(x) {
		if !f.IsLater || x.GetName() != "" {
			inputs = append(inputs, input{f, strings.Join(f.Get(x), "\n")})
		}
	}
	return inputs
}

// readTexts splits a submitted field into its values. Trailing spaces of a grant are kept, because trimming them would
// shorten its prefix and so allow more.
func readTexts(f *identitysetting.Field, text string) (texts []string) {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	if f.Shape != identitysetting.List {
		texts = []string{strings.TrimSpace(text)}
	} else {
		for line := range strings.SplitSeq(text, "\n") {
			if line = strings.TrimLeft(line, " \t"); f.Name != "allow" {
				line = strings.TrimSpace(line)
			}
			texts = append(texts, line)
		}
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// readValues returns the fields that were changed in the form for x. The others stay as they are, byte for byte.
func (p pages) readValues(r *web.Request, x *pb.Identity) (values []identitysetting.Value, err error) {
	for _, in := range p.listInputs(x) {
		texts := readTexts(in.Field, r.PostFormValue(in.Name))
		switch {
		case !r.PostForm.Has(in.Name) && in.Shape != identitysetting.Switch, in.Shape == identitysetting.Secret && len(texts) == 0:
		case in.Shape == identitysetting.Secret, !slices.Equal(texts, readTexts(in.Field, in.Value)):
			v, err := in.Parse(texts...)
			if err != nil {
				return nil, protocol.Errorf(protocol.InvalidArgument, "%s: %s", in.Label, protocol.AsError(err).Detail)
			}
			values = append(values, v)
		}
	}
	return values, nil
}

func (p pages) create(r *web.Request) error {
	owner, err := bucketsetting.ParseOwner(strings.TrimSpace(r.PostFormValue("owner")))
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the owner must be %w", err)
	}
	values, err := p.readValues(r, &pb.Identity{})
	if err != nil {
		return err
	}
	warnings := report.WarnOfNewOwner(r.Context(), r.Admin, owner)
	resp, err := p.Create(r.Context(), r.Admin, owner, strings.TrimSpace(r.PostFormValue("name")), values)
	if err != nil {
		return err
	}
	warn(r, slices.Concat(warnings, resp.GetWarnings(), report.WarnOfAbsentBuckets(r.Context(), r.Client, p.ListGrants(values))))
	return r.Done(linkTo(resp.GetIdentity()).URL, describeDone("Created", resp.GetIdentity(), values))
}

func (p pages) edit(r *web.Request) error {
	x, err := p.readUnchanged(r)
	if err != nil {
		return err
	}
	values, err := p.readValues(r, x)
	if err != nil {
		return err
	}
	q, _ := identitysetting.Edit(x, values)
	resp, err := r.Admin.PutIdentity(r.Context(), q)
	if err != nil {
		return err
	}
	warn(r, append(resp.GetWarnings(), report.WarnOfAbsentBuckets(r.Context(), r.Client, p.ListGrants(values))...))
	next := linkTo(resp.GetIdentity()).URL
	if resp.GetIdentity().GetDisabled() && !x.GetDisabled() {
		next = offerMadeKeys(r, x, next)
	}
	return r.Done(next, describeDone("Saved", resp.GetIdentity(), values))
}

// readUnchanged refuses a stale form, which could restore rights that were removed in the meantime.
func (p pages) readUnchanged(r *web.Request) (*pb.Identity, error) {
	x, err := p.read(r)
	if err == nil && r.PostFormValue("version") != report.IdentityOf(x).Version {
		err = protocol.Errorf(protocol.Changed, "the %s has changed since this page was loaded; reload it, and edit again", p.Name())
	}
	return x, err
}

func (p pages) delete(r *web.Request) error {
	x, err := p.read(r)
	if err == nil {
		err = r.Confirm(x.GetName())
	}
	if err == nil {
		err = r.Admin.DeleteIdentity(r.Context(), &pb.IdentityDeleteRequest{Identity: identities.Ref(x)})
	}
	if err != nil {
		return err
	}
	warn(r, identitysetting.WarnOfDeletion(x))
	return r.Done(offerMadeKeys(r, x, p.path()), describeDone("Deleted", x, nil))
}

func (p pages) revokeSessions(r *web.Request) error {
	x, err := p.read(r)
	if err == nil {
		err = r.Admin.RevokeSessions(r.Context(), &pb.SessionsRevokeRequest{Identity: identities.Ref(x)})
	}
	if err != nil {
		return err
	}
	return r.Done(offerMadeKeys(r, x, linkTo(x).URL), describeDone("Revoked the sessions of", x, nil))
}

func warn(r *web.Request, warnings []string) {
	var sentences []string
	for _, warning := range warnings {
		sentences = append(sentences, web.Sentence(warning))
	}
	if len(sentences) > 0 {
		r.Alert(strings.Join(sentences, " "))
	}
}

func describeDone(verb string, x *pb.Identity, values []identitysetting.Value) string {
	text := verb + " the " + identities.KindName(x.GetKind()) + " " + x.GetName()
	for _, v := range values {
		if len(v.Warnings) > 0 {
			return text + ". In its " + v.Field.Label + ": " + v.Warnings[0]
		}
	}
	return text
}
