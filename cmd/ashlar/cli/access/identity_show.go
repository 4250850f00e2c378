package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/s3client"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// shownIdentity is the JSON of create, show, set and delete.
type shownIdentity struct {
	report.Identity
	// UsedBy lists the identities that refer to this one, in the form user/ann.
	UsedBy  []string                 `json:"used_by,omitempty"`
	Keys    []report.Key             `json:"keys,omitempty"`
	Changes []identitysetting.Change `json:"changes,omitempty"`
	leftKeys
}

func (k identityCommands) listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the " + k.Plural, Example: "  ashlar " + k.Name() + " list", Args: cobra.NoArgs,
		Long: "list shows the " + k.Plural +
			" of all owners to an operator, and to others those of their own owner. With\n-o json, it prints one JSON document per line.",
	}
	return runForOwner(k.a, cmd, func(owner string, _ []string) error {
		return cmdutil.WithAdmin(cmd.Context(), k.a, func(ctx context.Context, c *admin.Client) error {
			rows := [][]string{k.listHeading()}
			for x, err := range c.Identities(ctx, &pb.IdentityListRequest{Kind: k.Kind.Kind, Owner: owner, AllOwners: owner == ""}) {
				if err == nil && k.a.Screen.JSON {
					err = k.a.Screen.PrintJSONLine(report.IdentityOf(x))
				}
				if err != nil {
					return err
				}
				rows = append(rows, k.listRow(x))
			}
			switch {
			case k.a.Screen.JSON:
				return nil
			case len(rows) == 1:
				k.a.Screen.Notef("there are no %s; `ashlar %s create` makes one", k.Plural, k.Name())
				return nil
			}
			return k.a.Screen.PrintTable(rows)
		})
	})
}

func (k identityCommands) listHeading() []string {
	row := []string{"NAME", "OWNER"}
	for _, f := range k.Columns {
		row = append(row, strings.ToUpper(f.Label))
	}
	if k.HasRights() {
		row = append(row, "MAY")
	}
	return row
}

func (k identityCommands) listRow(x *pb.Identity) []string {
	row := []string{text.SafeName(x.GetName()), text.SafeName(x.GetOwner())}
	if x.GetDisabled() {
		row[0] += " (disabled)"
	}
	for _, f := range k.Columns {
		row = append(row, joinNames(f.Show(x)))
	}
	if k.HasRights() {
		row = append(row, joinNames(report.IdentityOf(x).Rights()))
	}
	return row
}

func joinNames(names []string) string {
	return cmdutil.TextOrDash(text.SafeName(strings.Join(names, " ")))
}

func (k identityCommands) showCommand() *cobra.Command {
	short := "Show a " + k.Name()
	switch {
	case k.Kind == identitysetting.Users:
		short += " and its keys"
	case k.UsedBy != "":
		short += " and what uses it"
	}
	cmd := &cobra.Command{Use: "show NAME", Short: short, Example: k.example("show", ""), Args: cobra.ExactArgs(1)}
	return runForOwner(k.a, cmd, func(owner string, args []string) error {
		return cmdutil.WithAdmin(cmd.Context(), k.a, func(ctx context.Context, c *admin.Client) error {
			x, err := k.FindWithHint(ctx, c, owner, args[0])
			if err != nil {
				return err
			}
			shown := shownIdentity{Identity: report.IdentityOf(x)}
			for other, err := range k.ListUsing(ctx, c, x) {
				if err != nil {
					return err
				}
				shown.UsedBy = append(shown.UsedBy, identities.KindName(other.GetKind())+"/"+other.GetName())
			}
			slices.Sort(shown.UsedBy)
			for key, err := range k.ListKeys(ctx, c, x) {
				if err != nil {
					return err
				}
				shown.Keys = append(shown.Keys, report.KeyOf(key, ""))
			}
			return k.print(ctx, shown, x)
		})
	})
}

func (k identityCommands) print(ctx context.Context, shown shownIdentity, x *pb.Identity) error {
	if k.a.Screen.JSON {
		return k.a.Screen.PrintJSON(shown)
	}
	rows := [][]string{{k.Name(), text.SafeName(shown.Name)}, {"owner", text.SafeName(shown.Owner)}, {"ARN", text.SafeName(shown.ARN)}}
	add := func(label string, texts ...string) {
		if len(texts) > 0 {
			rows = append(rows, []string{label, joinNames(texts)})
		}
	}
	var documents []*identitysetting.Field
	for _, f := range k.FieldsOf(x) {
		switch {
		case len(f.Show(x)) == 0 || f.Name == "name":
		case f.Shape == identitysetting.Document:
			documents = append(documents, f)
		case f.Shape == identitysetting.List:
			add(f.Label, f.Show(x)...)
		default:
			add(f.Label, f.Describe(x))
		}
	}
	if p := shown.Person; p != nil {
		add("signs in at", p.Provider, "as", p.Subject)
		add("last sign-in", dateText(p.SignedInUnixMs))
	}
	if shown.Provider != nil && shown.Provider.ClientID != "" {
		add("redirect URL", cmp.Or(s3client.ListGateways(ctx, k.a).FindConsoleURL(k.a.IsBesideServers()), "CONSOLE-URL")+identitysetting.CallbackPath(x))
	}
	for _, v := range shown.Versions {
		if !shown.BuiltIn {
			add(fmt.Sprint("version ", v.Number), dateText(v.CreatedUnixMs), report.PolicyText(v.Document))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(shown.Tags)) {
		add("tag", name+"="+shown.Tags[name])
	}
	add(k.UsedBy, shown.UsedBy...)
	for _, key := range shown.Keys {
		add("key", strings.TrimSpace(key.ID+" "+key.Name)+keyState(key))
	}
	if err := k.a.Screen.PrintTable(rows); err != nil {
		return err
	}
	for _, f := range documents {
		k.a.Screen.Printf("\n%s:\n", text.SafeName(f.Label))
		cmdutil.PrintPolicy(k.a, f.Get(x)[0])
	}
	return nil
}
