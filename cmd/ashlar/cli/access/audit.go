package access

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/logging/auditlog"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

type auditFlags struct {
	hash, object, since, until, who string
	kinds                           []string
}

// AuditCommand makes `ashlar audit`.
func AuditCommand(a *app.App) *cobra.Command {
	var f auditFlags
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show the audit log: what was deleted or changed, by whom and why",
		Long: "audit lists everything that was deleted, replaced or changed, oldest first. New objects and reads have no\n" +
			"rows. The column REQUEST shows the id of the client's request, or `leader` for background work.\n\n" +
			"A row names the client's key or certificate, its user or STS session, and its address. For a request\n" +
			"through an S3 gateway or the console, the address of that server follows `via`. The steps of a job such as\n" +
			"`ashlar rm -r` name the client that began it.\n\n" +
			"Kind unreference means that the last reference to a block was removed. After `by`, such a row names the\n" +
			"version at which the object was deleted; --since with that version shows the object.\n\n" +
			"The cluster keeps a limited number of rows (`ashlar gc set --audit-rows`). Of older ones, it keeps the changes\n" +
			"by operators, and the first row of each burst of deletes or overwrites, with a count of the rest. To keep\n" +
			"all rows, save the output of -o json, which is one JSON document per line.\n\n" +
			"Kinds: " + strings.Join(report.AuditKinds(), ", ") + ".",
		Example: "  ashlar audit --object docs/notes.txt\n  ashlar audit --object docs/reports/ --since 12h\n" +
			"  ashlar audit --who laptop --since 2026-01-30 --until \"2026-01-31 06:00\"\n  ashlar audit --hash 7dbfe26f845c\n" +
			"  ashlar audit --kind remove-node,lost\n  ashlar audit --since 1.4711 -o json >>audit.jsonl",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"hash", "object", "since", "until", "who"} {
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
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return printAudit(cmd, a, c, filter) })
		},
	}
	cmd.Flags().StringVar(&f.hash, "hash", "", "only rows about the block with this `hash`, or at least its first 12 digits")
	cmd.Flags().StringVar(&f.object, "object", "", "only rows about this object, `BUCKET/KEY`, this folder, BUCKET/FOLDER/, or this bucket")
	cmd.Flags().StringSliceVar(&f.kinds, "kind", nil, "only rows of these `kinds`")
	cmd.Flags().StringVar(&f.since, "since", "", "only rows from this `time` on: a date, an age such as 12h, or a version")
	cmd.Flags().StringVar(&f.until, "until", "", "only rows up to this `time`: a date, which includes its day, or an age")
	cmd.Flags().StringVar(&f.who, "who", "", "only rows by or about this key, user or role, by its `name` or id, or from this IP address")
	return cmd
}

func (f *auditFlags) filter(ctx context.Context, a *app.App) (out client.AuditFilter, err error) {
	out.Who, out.Summaries = f.who, true
	if err := f.parsePeriod(&out); err != nil {
		return out, err
	}
	if f.hash != "" {
		if out.Hash, err = query.CompleteHash(ctx, a, f.hash); err != nil {
			return out, err
		}
	}
	if f.object != "" {
		o, err := location.ParsePrefix(f.object)
		if err != nil {
			return out, err
		}
		out.Bucket = o.Bucket
		out.Name, out.Prefix = auditlog.SplitObject(o.Key)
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

func (f *auditFlags) parsePeriod(out *client.AuditFilter) (err error) {
	now := time.Now()
	if version, notVersion := protocol.ParseVersion(f.since); notVersion == nil {
		out.Since = version
	} else if f.since != "" {
		out.From, err = text.ParsePast(f.since, now)
	}
	switch {
	case errors.Is(err, text.ErrNotTime):
		return protocol.Errorf(protocol.InvalidArgument,
			"--since must be a date, an age such as 12h, or a version such as 1.4711, not %s", protocol.Quote(f.since))
	case err != nil:
		return protocol.Errorf(protocol.InvalidArgument, "--since: %w", err)
	case f.until == "":
		return nil
	}
	if out.Until, err = report.ParseAuditUntil(f.until, now); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "--until: %w", err)
	}
	if !out.From.Before(out.Until) {
		return protocol.Errorf(protocol.InvalidArgument, "--since must be earlier than --until; it is %s", text.Time(out.From.Local()))
	}
	return nil
}

// printAudit prints each row as it arrives, because there may be many.
func printAudit(cmd *cobra.Command, a *app.App, c *client.Client, filter client.AuditFilter) error {
	var rows *terminal.Rows
	isEmpty := true
	for row, err := range c.Audit(cmd.Context(), filter) {
		if err != nil {
			return err
		}
		isEmpty = false
		r := report.AuditOf(row)
		if a.Screen.JSON {
			if err := a.Screen.PrintJSONLine(r); err != nil {
				return err
			}
			continue
		}
		r.PutFirst(cmp.Or(filter.Name, filter.Prefix))
		if rows == nil {
			rows = newAuditTable(a.Screen)
		}
		at := "-"
		if r.AtUnixMs != 0 { // The first row of an old cluster has no time.
			at = text.Time(time.UnixMilli(r.AtUnixMs))
		}
		rows.Print(r.Version, at, r.Kind, text.SafeName(r.Request), r.Subject())
	}
	reach, err := admin.New(c).Audit(cmd.Context(), &pb.AuditRequest{Limit: 1, Summaries: true})
	if err != nil {
		return err
	}
	explainReach(a.Screen, filter, reach, isEmpty && !a.Screen.JSON)
	return nil
}

// explainReach says where the log begins, unless the filter begins later and has found rows.
func explainReach(s *terminal.Screen, filter client.AuditFilter, reach *pb.AuditAnswer, isEmpty bool) {
	oldest, begins := pbversion.From(reach.GetOldest()), "version "+pbversion.From(reach.GetOldest()).String()
	if reach.GetOldestUnixMs() != 0 {
		begins = text.Time(time.UnixMilli(reach.GetOldestUnixMs())) + " (" + begins + ")"
	}
	hasBeginning := !filter.From.IsZero() || !filter.Since.IsZero()
	asksEarlier := !oldest.Less(filter.Since) && filter.From.UnixMilli() <= reach.GetOldestUnixMs()
	if isEmpty {
		s.Notef("no row of the audit log matches")
	}
	switch {
	case oldest.IsZero():
	case reach.GetOldestSummary() != nil && (asksEarlier || isEmpty):
		s.Notef("the log is complete since %s; of the rows before that, it keeps only changes by operators and the first row of each burst", begins)
	case isEmpty, asksEarlier && hasBeginning:
		s.Notef("the log reaches back to %s", begins)
	}
	if isEmpty && filter.Name != "" {
		s.Notef("for a folder, end its name with a slash: --object %s", text.SafeName(filter.Bucket+"/"+filter.Name+"/"))
	}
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
