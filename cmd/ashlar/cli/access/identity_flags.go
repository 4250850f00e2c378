package access

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/protocol"
)

// runForOwner gives cmd the flags --owner (the tenant) and --json. Without --owner, run gets "", which means the
// caller's own tenant.
func runForOwner(a *app.App, cmd *cobra.Command, run func(owner string, args []string) error) *cobra.Command {
	var owner string
	var asJSON bool
	cmd.Flags().StringVar(&owner, "owner", "", "`name` of the owner (default: your own)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as -o json")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		a.Screen.JSON = a.Screen.JSON || asJSON
		if _, err := bucketsetting.ParseOwner(owner); err != nil && config.IsGiven(cmd, "owner") {
			return protocol.Errorf(protocol.InvalidArgument, "--owner must be %w", err)
		}
		return run(owner, args)
	}
	return cmd
}

// identityFlags holds the flags for the fields of one kind of identity, such as users or roles.
type identityFlags struct {
	cmd    *cobra.Command
	fields []*identitysetting.Field
	// inlineName is the name of the inline policy that --policy sets.
	inlineName string
}

// bindIdentityFlags makes the flags for a new identity, or for one that exists.
func bindIdentityFlags(cmd *cobra.Command, kind *identitysetting.Kind, exists bool) *identityFlags {
	f, flags := &identityFlags{cmd: cmd}, cmd.Flags()
	for _, field := range kind.Fields {
		switch {
		case field.IsLater && !exists:
			continue
		case field.Shape == identitysetting.Switch:
			flags.Bool(field.Flag(), false, field.Usage)
		case field.Shape != identitysetting.List:
			flags.String(field.Flag(), "", field.Usage)
		case exists && field.Undo == "":
			flags.StringArray(field.Flag(), nil, field.Usage+"; may be repeated, and replaces all that it has")
		default:
			flags.StringArray(field.Flag(), nil, field.Usage+"; may be repeated")
		}
		if exists && field.Undo != "" {
			flags.StringArray(field.Undo, nil, "undo --"+field.Flag()+" for this `name`; may be repeated")
		}
		f.fields = append(f.fields, field)
	}
	if kind.HasRights() {
		flags.StringVar(&f.inlineName, "policy-name", identitysetting.DefaultInline, "`name` of the inline policy that --policy sets")
	}
	return f
}

// parse returns the values that were given, and prints their warnings.
func (f *identityFlags) parse(a *app.App) (values []identitysetting.Value, err error) {
	if config.IsGiven(f.cmd, "policy-name") && !config.IsGiven(f.cmd, "policy") {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--policy-name needs --policy, with a file or none")
	}
	for _, field := range f.fields {
		if field.Flag() == "policy" {
			field = identitysetting.Inline(f.inlineName)
		}
		for _, flag := range []string{field.Undo, field.Flag()} {
			if !config.IsGiven(f.cmd, flag) {
				continue
			}
			v, err := parseIdentityFlag(field, f.cmd.Flags().Lookup(flag))
			if err != nil {
				return nil, protocol.Errorf(protocol.InvalidArgument, "--%s: %s", flag, protocol.AsError(err).Detail)
			}
			a.Screen.Warn(v.Warnings...)
			values = append(values, v)
		}
	}
	return values, nil
}

func parseIdentityFlag(field *identitysetting.Field, flag *pflag.Flag) (v identitysetting.Value, err error) {
	texts := []string{flag.Value.String()}
	if many, isList := flag.Value.(pflag.SliceValue); isList {
		texts = many.GetSlice()
	}
	switch {
	case len(texts) == 0 || slices.Contains(texts, ""): // A script with an unset variable must not remove a Deny.
		return v, protocol.Errorf(protocol.InvalidArgument, "the value is empty; write none to remove the setting")
	case len(texts) == 1 && strings.EqualFold(texts[0], identitysetting.None) && flag.Name != field.Undo:
		return field.Parse()
	}
	if texts[0], err = apply.ReadIdentityValue(field, texts[0]); err != nil {
		return v, err
	}
	switch v, err = field.Parse(texts...); {
	case flag.Name == field.Undo:
		v = v.Removing()
	case field.Undo != "":
		v = v.Adding()
	}
	return v, err
}
