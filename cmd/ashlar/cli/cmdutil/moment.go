package cmdutil

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// MomentHelp describes the syntax of a point in time in a command's help.
const MomentHelp = "A moment is a point in time: the name of a snapshot, a time such as \"2026-01-31 14:00\", a time ago\n" +
	"such as 90m or 2d, or a log version such as 1.4711. A time needs a trash that reaches back that far,\n" +
	"or versioning. If versions of that time may be missing, it is refused; incomplete:TIME then uses those\n" +
	"that are left, and the exit code is 10."

// Moment is the value of --at. The zero value is the current state.
type Moment struct {
	query.Moment
	text string
	// found is shared by all copies of the flag.
	found *client.Moment
}

// Set implements pflag.Value.
func (m *Moment) Set(text string) (err error) {
	m.text, m.found = text, &client.Moment{}
	m.Moment, err = query.ParseMoment(text, time.Now())
	return err
}

// String implements pflag.Value.
func (m *Moment) String() string { return m.text }

// Type implements pflag.Value.
func (m *Moment) Type() string { return "string" }

// IsPast reports whether the flag was given.
func (m *Moment) IsPast() bool { return m.text != "" }

// Bind adds the flag --at, which is mutually exclusive with others. verb begins its help text. The command then
// ends with CheckComplete.
func (m *Moment) Bind(cmd *cobra.Command, verb string, others ...string) {
	cmd.Flags().Var(m, "at", verb+" as of this `moment`: a snapshot, a time, or a time ago such as 90m")
	cmd.PostRunE = func(*cobra.Command, []string) error { return m.CheckComplete() }
	for _, other := range others {
		cmd.MarkFlagsMutuallyExclusive("at", other)
	}
}

// ResolveVersion returns a bucket's metadata version at the point in time m, or zero for the current state. If m is a
// date, it also prints what it has found, so that a later command can read exactly the same state.
func (m *Moment) ResolveVersion(ctx context.Context, a *app.App, c *client.Client, bucket string) (client.Version, error) {
	found, err := m.Resolve(ctx, c, bucket)
	if err != nil || m.Date.IsZero() {
		return found.Version, err
	}
	*m.found = found
	source := "version " + found.Version.String()
	if pointintime.Is(found.Version) {
		source = "from its object versions"
	}
	if !a.Screen.JSON {
		a.Screen.Notef("ashlar: %s as of %s, %s", bucket, text.Time(found.Time.Local()), source)
	}
	if found.Imported {
		a.Screen.Notef("ashlar: %s", query.ImportedNote)
	}
	return found.Version, nil
}

// Found returns what ResolveVersion has found for a date, and otherwise the zero value.
func (m *Moment) Found() client.Moment {
	if m.found == nil {
		return client.Moment{}
	}
	return *m.found
}

// CheckComplete returns app.Partial if the command has used a time of which versions may be missing.
func (m *Moment) CheckComplete() error {
	if why := m.Found().Incomplete; why != "" {
		return &app.Partial{Reason: "only the versions that are left were used: " + why}
	}
	return nil
}

// ExplainMissing adds a hint to the NotFound error of a point-in-time read.
func (m *Moment) ExplainMissing(ctx context.Context, c *client.Client, o location.Object, err error) error {
	if !m.IsPast() || protocol.KindOf(err) != protocol.NotFound {
		return transfer.ExplainMissing(ctx, c, o, err)
	}
	return app.WithHint(err, "`ashlar ls "+o.Bucket+"/` with the same --at lists what was there")
}
