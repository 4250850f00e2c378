package object

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// LockCommand makes `ashlar lock`.
func LockCommand(a *app.App) *cobra.Command {
	var (
		retention, hold, id string
		bypass              bool
	)
	cmd := &cobra.Command{
		Use:   "lock BUCKET/KEY",
		Short: "Set the retention or the legal hold of an object",
		Long: "lock keeps an object version from being deleted. Its bucket needs object lock; see\n" +
			"`ashlar bucket set`. `ashlar stat` shows the lock.\n\n" +
			"A retention has a mode, and a time or a date. It can always be extended. In compliance mode nobody\n" +
			"can shorten or remove it. In governance mode, --bypass-governance can. A legal hold lasts until\n" +
			"you remove it.",
		Example: "  ashlar lock ledger/2025.db --retention compliance:90d\n  ashlar lock ledger/2025.db --retention governance:2035-01-01\n" +
			"  ashlar lock ledger/2025.db --retention none --bypass-governance\n  ashlar lock ledger/2025.db --legal-hold on",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParseObject(args[0])
			if err != nil {
				return err
			}
			change, err := parseLockChange(retention, hold, time.Now())
			if err != nil {
				return err
			}
			opts := append(bypassOptions(bypass), client.WithVersionID(id))
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				return transfer.ExplainMissing(cmd.Context(), c, o, c.SetLock(cmd.Context(), o.Bucket, o.Key, change, opts...))
			})
		},
	}
	cmd.Flags().StringVar(&retention, "retention", "", "`MODE:UNTIL`, as in compliance:30d, governance:7y or governance:2035-01-01 (UTC), or none")
	cmd.Flags().StringVar(&hold, "legal-hold", "", "`on` or off")
	cmdutil.BindVersionID(cmd, &id, "lock")
	cmd.Flags().BoolVar(&bypass, "bypass-governance", false, "shorten, remove or change a retention in governance mode")
	return cmd
}

func bypassOptions(bypass bool) []client.Option {
	if !bypass {
		return nil
	}
	return []client.Option{client.BypassingGovernance()}
}

func parseLockChange(retention, hold string, now time.Time) (change client.LockChange, err error) {
	switch hold = strings.ToLower(hold); hold {
	case "":
	case "on", "off":
		change.LegalHold = new(hold == "on")
	default:
		return change, protocol.Errorf(protocol.InvalidArgument, "--legal-hold must be on or off, not %s", protocol.Quote(hold))
	}
	switch strings.ToLower(retention) {
	case "":
		if hold == "" {
			return change, protocol.Errorf(protocol.InvalidArgument, "nothing to change; give --retention or --legal-hold")
		}
	case client.NoRetention.String():
		change.Retention = &client.Retention{}
	default:
		change.Retention, err = parseRetention(retention, now)
	}
	return change, err
}

// parseRetention parses an object lock retention, MODE:END. END is a time, which is in UTC unless it has a zone,
// a number of years, or another duration from now.
func parseRetention(input string, now time.Time) (*client.Retention, error) {
	mode, end, _ := strings.Cut(input, ":")
	r := &client.Retention{Asked: now}
	if period, err := bucketsetting.ParseRetention(input); err == nil && period.Years > 0 {
		r.Until = now.AddDate(period.Years, 0, 0)
	} else if d, err := text.ParseDuration(end); err == nil {
		r.Until = now.Add(d)
	} else if date, err := text.ParseTime(end, time.UTC); err == nil {
		r.Until = date
	}
	if r.Mode.UnmarshalText([]byte(strings.ToLower(mode))) != nil || r.Mode == client.NoRetention || r.Until.IsZero() {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"--retention must be a mode with a time or a date, as in compliance:30d or governance:2035-01-01, or none; not %s", protocol.Quote(input))
	}
	return r, nil
}

func lockRows(l client.Lock) (rows [][]string) {
	if l.Mode != client.NoRetention {
		rows = append(rows, []string{"retention", l.Mode.String() + " until " + l.Until.Local().Format(time.RFC3339)})
	}
	if l.LegalHold {
		rows = append(rows, []string{"legal hold", "on"})
	}
	return rows
}
