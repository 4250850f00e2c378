package access

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/report"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/terminal"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/transfer/location"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type auditFlags struct {
	hash, object, since string
	kinds               []string
}

// AuditCommand makes `ashlar audit`.
func AuditCommand(a *app.App) *cobra.Command {
	var f auditFlags
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show the audit log: what was deleted or changed, by whom and why",
		Long: "audit lists everything that was deleted, oldest first: objects, blocks, copies and nodes. The\n" +
			"column REQUEST shows the id of the client's request, or `leader` if it was background work of the\n" +
			"leading metaserver.\n\n" +
			"With TLS, a row also names the client's certificate, key and address. If the request came through\n" +
			"`ashlar s3`, they are those of the gateway, and `for the key` names the key of the S3 client. With\n" +
			"-o json, rows have the address without TLS, too. With `by user/NAME` or `by role/NAME`, a row names the\n" +
			"person or the STS session that sent the request.\n\n" +
			"Kind unreference means that the last reference to a block was removed. After `by`, such a row names the\n" +
			"version at which the object was deleted; --since with that version shows the object.\n\n" +
			"The cluster keeps a limited number of rows (`ashlar gc set --audit-rows`). To keep rows for\n" +
			"longer, save the output of -o json, which is one JSON document per line.\n\n" +
			"Kinds: " + strings.Join(report.AuditKinds(), ", ") + ".",
		Example: "  ashlar audit --object docs/notes.txt\n  ashlar audit --hash 7dbfe26f845c\n" +
			"  ashlar audit --kind remove-node,lost\n  ashlar audit --since 1.4711 -o json >>audit.jsonl",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"hash", "object", "since"} {
				if set := cmd.Flags().Lookup(name); set.Changed && set.Value.String() == "" {
					return protocol.Errorf(protocol.InvalidArgument, "--%s is empty; leave it out to see all rows", name)
				}
			}
			if cmd.Flags().Changed("kind") && len(f.kinds) == 0 {
				return protocol.Errorf(protocol.InvalidArgument, "--kind is empty; leave it out to see every kind")
			}
			filter, err := f.filter(cmd.Context(), a)
			if err != nil {
				return err
			}
			c, err := a.OpenClient(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			return printAudit(cmd, a, c, filter)
		},
	}
	cmd.Flags().StringVar(&f.hash, "hash", "", "only rows about the block with this `hash`, or at least its first 12 digits")
	cmd.Flags().StringVar(&f.object, "object", "", "only rows about this object, `BUCKET/KEY`, or this bucket")
	cmd.Flags().StringSliceVar(&f.kinds, "kind", nil, "only rows of these `kinds`")
	cmd.Flags().StringVar(&f.since, "since", "", "only rows of this `version` or later")
	return cmd
}

func (f *auditFlags) filter(ctx context.Context, a *app.App) (out client.AuditFilter, err error) {
	if f.hash != "" {
		if out.Hash, err = cmdutil.CompleteHash(ctx, a, f.hash); err != nil {
			return out, err
		}
	}
	if f.since != "" {
		if out.Since, err = protocol.ParseVersion(f.since); err != nil {
			return out, err
		}
	}
	if f.object != "" {
		o, err := location.ParsePrefix(f.object)
		if err != nil {
			return out, err
		}
		out.Bucket, out.Name = o.Bucket, o.Key
	}
	for _, word := range f.kinds {
		word = strings.ToLower(word)
		kind, err := report.ParseAuditKind(word)
		if err != nil {
			return out, err
		}
		out.Kinds = append(out.Kinds, kind)
	}
	return out, nil
}

// printAudit prints each row as it arrives, because there may be many.
func printAudit(cmd *cobra.Command, a *app.App, c *client.Client, filter client.AuditFilter) error {
	var rows *terminal.Rows
	for row, err := range c.Audit(cmd.Context(), filter) {
		if err != nil {
			return err
		}
		r := report.AuditOf(row)
		if a.Screen.JSON {
			if err := a.Screen.PrintJSONLine(r); err != nil {
				return err
			}
			continue
		}
		if rows == nil {
			rows = newAuditTable(a.Screen)
		}
		at := text.Time(time.UnixMilli(r.AtUnixMs))
		rows.Print(r.Version, at, r.Kind, text.SafeName(r.Request), r.Subject())
	}
	if rows == nil && !a.Screen.JSON {
		a.Screen.Notef("no row of the audit log matches")
	}
	return nil
}

// newAuditTable prints the table header. The column for the kind is wide enough for every audit kind.
func newAuditTable(s *terminal.Screen) *terminal.Rows {
	longest := 0
	for _, kind := range report.AuditKinds() {
		longest = max(longest, len(kind))
	}
	rows := s.NewRows(len("1.12345678"), text.TimeWidth, longest, len("0123456789abcdef-1"))
	rows.Print("VERSION", "TIME", "KIND", "REQUEST", "ABOUT")
	return rows
}
