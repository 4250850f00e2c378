package identitysetting

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// None is how people write an empty value.
const None = "none"

// Shape is the input type of a field, such as a single word, a boolean or a list.
type Shape string

// The input types of fields. The values of Document, File and Secret are read from a file.
const (
	Word     Shape = "word"
	Switch   Shape = "switch"
	List     Shape = "list"
	Document Shape = "document"
	File     Shape = "file"
	Secret   Shape = "secret"
)

// Field is one setting of an identity.
type Field struct {
	// Name identifies the field in setup files and forms. Label is its caption in the web console.
	Name, Label string
	// Usage is the help text of the field's flag, and Hint the help text in the console's form.
	Usage, Hint string
	Shape       Shape
	// flag is the name of the flag, if it differs from Name.
	flag string
	// Undo is the flag that removes items from the list. If it is set, the field's own flag adds them.
	Undo string
	// IsNeeded: the value must not be empty. IsLater: the field applies only to an existing identity, and is not
	// available in setup files.
	IsNeeded, IsLater bool
	// ParsePolicy parses the value of a field that holds a policy document.
	ParsePolicy func([]byte) (*access.Policy, error)
	// ignoresCase makes the comparison of list items case-insensitive. It is set for lists of names.
	ignoresCase bool
	// read refuses an item that looks like a pattern or a list.
	read func(text string) (string, error)
	get  func(*pb.Identity) []string
	set  func(*pb.IdentityPutRequest, []string) error
}

// Flag is the name of the field's flag.
func (f *Field) Flag() string { return cmp.Or(f.flag, f.Name) }

// Get returns this field of identity x, in the form that Parse accepts. For a secret it returns only a placeholder.
func (f *Field) Get(x *pb.Identity) []string { return f.get(x) }

// Show is Get for display: the groups of an OIDC user include those mirrored from the provider.
func (f *Field) Show(x *pb.Identity) []string {
	if f == groups {
		return slices.Concat(x.GetGroups(), x.GetAccount().GetMirroredGroups())
	}
	return f.get(x)
}

// Describe formats this field of identity x as one line. Equivalent values give the same text.
func (f *Field) Describe(x *pb.Identity) string {
	texts := f.get(x)
	switch {
	case f.Shape == Switch:
		return fmt.Sprint(len(texts) > 0)
	case len(texts) == 0:
		return None
	case f.Shape == Document:
		return report.PolicyText(texts[0])
	case f.Shape == File:
		sum := sha256.Sum256([]byte(strings.Join(strings.Fields(texts[0]), " ")))
		return fmt.Sprintf("file %x", sum[:6])
	}
	return strings.Join(texts, " ")
}

// IsSame reports whether two identities have the same value in this field.
func (f *Field) IsSame(a, b *pb.Identity) bool {
	if f.Shape != List {
		return f.Describe(a) == f.Describe(b) && len(f.get(a)) == len(f.get(b))
	}
	return slices.Equal(f.sortItems(a), f.sortItems(b))
}

func (f *Field) sortItems(x *pb.Identity) (items []string) {
	for _, item := range f.get(x) {
		if f.ignoresCase {
			item = strings.ToLower(item)
		}
		items = append(items, item)
	}
	slices.Sort(items)
	return slices.Compact(items)
}

// Value is a checked value of a field.
type Value struct {
	Field *Field
	// Warnings name the parts of a document that have no effect.
	Warnings  []string
	ambiguity error
	texts     []string
	// If adds or removes is set, texts are added to or removed from the existing list instead of replacing it.
	adds, removes bool
}

// Parse checks a value. Without texts, the value is empty. The error does not name the field.
func (f *Field) Parse(texts ...string) (Value, error) {
	v, err := f.ParseDeclared(texts...)
	return v, cmp.Or(err, v.ambiguity)
}

// ParseDeclared is Parse for a setup file. It accepts an ambiguous value, which may be stored already, and leaves the
// refusal to Change.Ambiguity.
func (f *Field) ParseDeclared(texts ...string) (Value, error) {
	v := Value{Field: f, texts: texts}
	switch {
	case len(texts) == 0 && f.IsNeeded:
		return v, errors.New("the value must not be empty")
	case slices.Contains(texts, ""):
		return v, errors.New("the value is empty")
	case len(texts) > 0 && f.Shape == Document:
		policy, err := f.ParsePolicy([]byte(texts[0]))
		if err != nil {
			return v, err
		}
		v.Warnings = policy.Warnings()
	}
	if f.read != nil {
		v.texts, v.ambiguity = literal.ReadAll(texts, f.read)
	}
	return v, f.set(&pb.IdentityPutRequest{Identity: &pb.Identity{}}, v.texts)
}

// Adding returns the value that adds the items of v to the list.
func (v Value) Adding() Value { v.adds = true; return v }

// Removing returns the value that removes the items of v from the list.
func (v Value) Removing() Value { v.removes = true; return v }

// FindAbsent returns an item that v would remove but identity x does not have, or "". This catches a mistyped name,
// which would silently leave a permission in place.
func (v Value) FindAbsent(x *pb.Identity) string {
	for _, item := range v.texts {
		if v.removes && !hasName(v.Field.get(x), item) {
			return item
		}
	}
	return ""
}

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

func (v Value) resultFor(x *pb.Identity) []string {
	if !v.adds && !v.removes {
		return v.texts
	}
	kept := slices.DeleteFunc(slices.Clone(v.Field.get(x)), func(item string) bool { return hasName(v.texts, item) })
	if v.adds {
		return append(kept, v.texts...)
	}
	return kept
}

// Change is a difference in one field.
type Change struct {
	Setting string `json:"setting"`
	Old     string `json:"old"`
	New     string `json:"new"`
	// Warnings are those of the new value.
	Warnings []string `json:"-"`
	// Ambiguity, unless it is nil, is why the new value must not be set.
	Ambiguity error `json:"-"`
}

// Edit returns a request that sets the values on x, conditional on x's version. If x has no version, the request
// creates it. Secrets cannot be read back, so a given secret always counts as a change.
func Edit(x *pb.Identity, values []Value) (q *pb.IdentityPutRequest, changes []Change) {
	q = &pb.IdentityPutRequest{Identity: proto.CloneOf(x), IfVersion: x.GetVersion()}
	for _, v := range values {
		f, next := v.Field, proto.CloneOf(q)
		_ = f.set(next, v.resultFor(q.Identity)) // Parse has tried it
		change := Change{Setting: f.Name, Old: f.Describe(q.Identity), New: f.Describe(next.Identity), Warnings: v.Warnings, Ambiguity: v.ambiguity}
		switch {
		case f.Shape == Secret && change.Old == change.New && len(v.texts) > 0:
			change.New = "(another secret)"
		case f.IsSame(q.Identity, next.Identity): // Another text would cancel jobs, even if only its white space differs.
			continue
		}
		q, changes = next, append(changes, change)
	}
	return q, changes
}
